/**
 * Compares the engine with a model, a sorted map with its history. They must agree under any mix of writes, reads,
 * snapshots, iterators, flushes, compactions, reopenings and power losses. The options are random too, down to tiny
 * blocks, groups and tiers.
 */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CrashableFileSystem } from '../contract/index.ts';
import { ZstdCodec } from '../node/index.ts';
import { ManualClock } from '../testing/manual-clock.ts';
import { ModelPair, operationOf } from '../testing/model-pair.ts';
import { modelOptions, modelStep, modelWrite } from '../testing/model-steps.ts';
import { fromKeyed, iterated, written, type ModelState } from '../testing/model-store.ts';
import { soak } from '../testing/soak.ts';
import { openOn, turns } from '../testing/store.ts';
import { noCodec } from './ports/codec.ts';

const codec = fc.constantFrom(noCodec, new ZstdCodec());

describe('the engine compared with a sorted-map model', () => {
  it('gives the same answers for any sequence of operations', { timeout: soak.timeout }, async () => {
    const steps = fc.array(modelStep, { maxLength: 120, size: 'max' });
    await fc.assert(
      fc.property(steps, modelOptions, codec, async (drawn, options, used) => {
        await new ModelPair(options, { codec: used }).run(drawn);
      }),
      { ...soak.drawn, numRuns: soak.times(100, 40) },
    );
  });

  it('shows only whole batches, in order, while writes are in flight', { timeout: soak.timeout }, async () => {
    const bursts = fc.array(fc.array(fc.array(modelWrite, { maxLength: 4 }), { maxLength: 20 }), { maxLength: 6 });
    await fc.assert(
      fc.property(bursts, modelOptions, async (drawn, options) => {
        const clock = new ManualClock();
        const engine = await openOn(new CrashableFileSystem(), options, { clock });
        const states: ModelState[] = [new Map()];
        let shown = 0;
        const look = (): void => {
          const found = JSON.stringify([...engine.scan()].map(fromKeyed));
          const seen = states.findIndex((state, i) => {
            return i >= shown && JSON.stringify(iterated(state, {}, clock.now())) === found;
          });
          expect(seen, 'a moment that never was, or an earlier one').toBeGreaterThanOrEqual(shown);
          for (const { key, value } of engine.scan()) expect(engine.getSync(key)).toEqual(value);
          shown = seen;
        };
        for (const burst of drawn) {
          const writing: Promise<void>[] = [];
          for (const writes of burst) {
            writing.push(engine.batch(writes.map(operationOf)));
            states.push(written(states.at(-1) as ModelState, writes));
            look();
            if (writing.length % 7 === 0) await turns();
          }
          await clock.until(Promise.all(writing));
          shown = states.length - 1;
          look();
        }
        await clock.until(engine.close());
      }),
      { ...soak.drawn, numRuns: soak.times(40, 20) },
    );
  });
});
