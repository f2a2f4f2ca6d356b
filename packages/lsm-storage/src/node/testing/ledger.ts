/**
 * Records the writes to a store and their outcomes, and so knows which contents are allowed. An acknowledged write must be present,
 * and one refused for lack of space must be absent. Of the writes with an unknown outcome, any prefix may be present, each write
 * whole.
 */

import type { BatchOperation, StorageEngine } from '../../core/index.ts';
import { carryOut } from '../../testing/carry-out.ts';
import { codeOf, contentsOf, sameContents } from '../../testing/store.ts';

type Write = readonly BatchOperation[];

export class Ledger {
  #acknowledged: Map<string, string>;
  #unanswered: Write[] = [];

  constructor(contents: ReadonlyMap<string, string> = new Map()) {
    this.#acknowledged = new Map(contents);
  }

  /** Makes the write and records its outcome. Returns the error code, or `undefined` on success. */
  async write(engine: StorageEngine, write: Write): Promise<unknown> {
    const code = await codeOf(() => engine.batch(write));
    if (code === undefined) for (const operation of write) carryOut(operation, this.#acknowledged);
    else if (code === 'POISONED') this.#unanswered.push(write);
    else if (code !== 'DISK_FULL') throw new Error('a write failed in a way of its own', { cause: code });
    return code;
  }

  /** Throws unless reads return exactly the acknowledged writes. */
  assertRead(engine: StorageEngine): void {
    const seen = contentsOf(engine);
    if (!sameContents(seen, this.#acknowledged)) throw new Error(`read: ${difference(seen, this.#acknowledged)}`);
  }

  /** Throws unless a reopened engine holds the acknowledged writes, plus a prefix of the writes with an unknown outcome. */
  assertFound(engine: StorageEngine): void {
    const found = contentsOf(engine);
    const wanted = new Map(this.#acknowledged);
    const differences = [difference(found, wanted)];
    for (const write of this.#unanswered) {
      if (sameContents(found, wanted)) break;
      for (const operation of write) carryOut(operation, wanted);
      differences.push(difference(found, wanted));
    }
    if (!sameContents(found, wanted)) throw new Error(`found: ${differences.at(-1)}`);
  }

  /** Checks a reopened engine, and treats its contents as acknowledged from now on. */
  settle(engine: StorageEngine): void {
    this.assertFound(engine);
    this.#acknowledged = contentsOf(engine);
    this.#unanswered = [];
  }
}

function difference(found: ReadonlyMap<string, string>, wanted: ReadonlyMap<string, string>): string {
  const keys = [...new Set([...found.keys(), ...wanted.keys()])].filter((key) => found.get(key) !== wanted.get(key));
  return keys.map((key) => `${key} ${brief(found.get(key))} for ${brief(wanted.get(key))}`).join(', ');
}

function brief(value: string | undefined): string {
  return value === undefined ? 'nothing' : `${value.slice(0, 8)}…${value.length}`;
}
