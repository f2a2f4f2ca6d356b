/** Clients that write large values without pause, each to its own keys, and go on after a failed write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { KvError, type Keyspace } from '@kv/client-sdk';
import { KeyHistory, type Written } from './key-history.ts';

export interface LostWrite {
  readonly key: string;
  /** The number of the last acknowledged write of the key. */
  readonly acknowledged: number;
  readonly read: string | undefined;
}

const writers = 8;
const keysOfEach = 20;
const valueBytes = 10_000;

export class Writers {
  acknowledged = 0;
  /** Counts the writes that failed, and so may or may not have been made. */
  failed = 0;
  readonly #keyspace: Keyspace<string>;
  readonly #histories: KeyHistory[] = [];

  constructor(keyspace: Keyspace<string>) {
    this.#keyspace = keyspace;
  }

  get keys(): number {
    return this.#histories.length;
  }

  /** Writes new keys with this prefix until the signal aborts. Resolves when the last write has ended. */
  async run(prefix: string, signal: AbortSignal): Promise<void> {
    await Promise.all(Array.from({ length: writers }, (_, writer) => this.#write(`${prefix}-${writer}`, signal)));
  }

  /** Returns the keys that hold neither their last acknowledged value nor a later one. */
  async readBack(): Promise<LostWrite[]> {
    const lost: LostWrite[] = [];
    for (const history of this.#histories) {
      const { key, acknowledged } = history;
      const read = await this.#keyspace.get(key);
      const written = read === undefined ? undefined : { key, number: Number.parseInt(read, 10) };
      const isWhole = written === undefined || read === valueOf(written);
      if (!isWhole || !history.allows(written, acknowledged))
        lost.push({ key, acknowledged, read: read?.slice(0, 80) });
    }
    return lost;
  }

  async #write(prefix: string, signal: AbortSignal): Promise<void> {
    const own = Array.from({ length: keysOfEach }, (_, number) => new KeyHistory(`${prefix}-${number}`, ['set']));
    this.#histories.push(...own);
    for (let turn = 0; !signal.aborted; turn += 1) {
      const history = own[turn % keysOfEach] as KeyHistory;
      try {
        await this.#keyspace.set(history.key, valueOf(history.begin().value), { timeoutMs: 2000 });
        history.acknowledge();
        this.acknowledged += 1;
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        this.failed += 1;
        // While no node runs, every try fails at once.
        await sleep(20);
      }
    }
  }
}

function valueOf({ key, number }: Written): string {
  return ''.padEnd(valueBytes, `${number} ${key};`);
}
