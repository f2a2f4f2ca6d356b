/** Bugs in the atomic changes of a member that is the only owner of their keys. */
import type { BatchOperation, StorageEngine } from '@kv/lsm-storage/core';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const tearsOneWrite: PlantedBug = {
  name: 'tears-one-write',
  wrong: 'logs the last key of an atomic change only after the others are durable',
  strategies: (defaults) => ({ ...defaults, engine: withTornBatches }),
};

function withTornBatches(engine: StorageEngine): StorageEngine {
  const applyBatch = engine.applyBatch.bind(engine);
  engine.applyBatch = async (keys, decide, options) => {
    let last: BatchOperation[] = [];
    const decideOnOthers: typeof decide = (entries) => {
      const operations = [...decide(entries)];
      if (keys.length > 1 && operations.length > 1) last = operations.splice(-1);
      return operations;
    };
    await applyBatch(keys, decideOnOthers, options);
    if (last.length > 0) await engine.batch(last);
  };
  return engine;
}
