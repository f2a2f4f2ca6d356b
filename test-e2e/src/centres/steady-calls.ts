/** The application of one data centre. It keeps calling through all steps of the runbook. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Keyspace, KvError } from '@kv/client-sdk';

const callEveryMs = 50;
const oldKeys = 100;

/** Repeats a step until it is stopped, and counts the failures. */
export class SteadyCalls implements AsyncDisposable {
  /** The number of steps that have succeeded. */
  done = 0;
  /** By the codes of the errors. */
  readonly failed: Record<string, number> = {};
  readonly #running: Promise<void>;
  #isStopped = false;

  /** @param step gets {@link done}, so it is repeated after a failure */
  constructor(step: (number: number) => Promise<void>) {
    this.#running = this.#run(step);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(step: (number: number) => Promise<void>): Promise<void> {
    for (; !this.#isStopped; await sleep(callEveryMs)) {
      try {
        await step(this.done);
        this.done += 1;
      } catch (error) {
        const code = error instanceof KvError ? error.code : String(error);
        this.failed[code] = (this.failed[code] ?? 0) + 1;
      }
    }
  }
}

export function keyOf(number: number): string {
  return `order:${number}`;
}

/** Writes and reads one new key after the other. */
export function writeSteadily(orders: Keyspace<number>): SteadyCalls {
  return new SteadyCalls(async (number) => {
    await orders.set(keyOf(number), number);
    assert.equal(await orders.get(keyOf(number)), number);
  });
}

export async function requireWrites(orders: Keyspace<number>, count: number): Promise<void> {
  const found = new Set<unknown>();
  for await (const { key } of orders.scan()) found.add(key);
  const lacking = Array.from({ length: count }, (_, number) => keyOf(number)).filter((key) => !found.has(key));
  assert.deepEqual(lacking, [], 'acknowledged writes are missing');
}

/** Writes the old keys to all replicas. */
export async function writeOldKeys(keyspace: Keyspace<number>, isStrong: boolean): Promise<void> {
  for (let number = 0; number < oldKeys; number += 1) {
    await keyspace.set(`old:${number}`, number, isStrong ? {} : { level: 'all' });
  }
}

/** The failure of a get that does not find an old key. */
export const absent = 'an old key is absent';

export function readOldKeys(keyspace: Keyspace<number>): SteadyCalls {
  return new SteadyCalls(async (count) => {
    const number = count % oldKeys;
    if ((await keyspace.get(`old:${number}`)) !== number) throw new Error(absent);
  });
}
