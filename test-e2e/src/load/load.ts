/** Clients that write, delete, count, read and list in every kind of keyspace, and check each answer. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient, KvError } from '@kv/client-sdk';
import { isSoak } from '../soak.ts';
import { KeyHistory, momentMs, type Step, type Written } from './key-history.ts';

/** The names of the keyspaces. */
export const kinds = ['plain', 'strong', 'siblings'] as const;
type Kind = (typeof kinds)[number];

const forPlainValues: readonly Step[] = ['set', 'set-for-an-hour', 'set', 'set-for-a-moment', 'set', 'delete'];
/** In release 0.1.0 siblings have no time to live. */
const steps = { plain: forPlainValues, strong: forPlainValues, siblings: ['set', 'set', 'delete'] } as const;

/** For each client in each kind of keyspace. */
const writers = isSoak ? 4 : 2;
const keysOfEach = 5;
/** The mean pause between two turns of a worker. Without it, the load takes all the processor time that it can get. */
const pauseMs = isSoak ? 0 : 300;
const hourMs = 3_600_000;
/** Keys that are written once, before all: each scan must find them all. */
const lasting = Array.from({ length: 200 }, (_, number) => `lasting-${number}`);

export interface LoadClient {
  /** What complaints call it. */
  readonly name: string;
  readonly client: KvClient;
  /** It tries a write beside siblings only for a moment while the node restarts that may have made it. */
  readonly givesUpSiblings?: boolean;
}

export class Load implements AsyncDisposable {
  /** Calls that failed and answers that are wrong, in words. */
  readonly complaints: string[] = [];
  readonly #clients: readonly LoadClient[];
  readonly #histories: Readonly<Record<Kind, KeyHistory[]>> = { plain: [], strong: [], siblings: [] };
  readonly #end = new AbortController();
  readonly #working: Promise<void>[] = [];
  /** Acknowledged changes of what all clients change: a number, and a set. */
  #counted = 0;
  readonly #added: string[] = [];
  #calls = 0;

  constructor(clients: readonly LoadClient[]) {
    this.#clients = clients;
  }

  get calls(): number {
    return this.#calls;
  }

  /** @param existing the keyspaces that it must not create */
  async start(existing: readonly string[] = []): Promise<void> {
    const { keyspaces } = (this.#clients[0] as LoadClient).client;
    const settings = { plain: {}, strong: { mode: 'strong' }, siblings: { conflict: 'siblings' } } as const;
    for (const kind of kinds) if (!existing.includes(kind)) await keyspaces.create(kind, settings[kind]);
    for (const each of this.#clients) {
      const plain = each.client.keyspace<string>('plain');
      await Promise.all(lasting.map((key) => plain.set(key, key)));
      for (const kind of kinds) {
        for (let writer = 0; writer < writers; writer += 1) this.#working.push(this.#write(each, kind, writer));
      }
      this.#working.push(this.#changeTogether(each), this.#list(each));
    }
  }

  async stop(): Promise<void> {
    this.#end.abort();
    await Promise.all(this.#working);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Reads everything through each client, after `stop`. */
  async readBack(): Promise<void> {
    await sleep(momentMs);
    for (const { name, client } of this.#clients) {
      for (const kind of kinds) {
        const keyspace = openKeyspace(client, kind);
        for (const history of this.#histories[kind]) {
          const { key, acknowledged } = history;
          const read = await keyspace.get(key);
          if (!history.allows(read, acknowledged, true)) {
            this.#complain(name, kind, `${key} is ${told(read)} after write ${acknowledged}`);
          }
        }
      }
      const count = await client.keyspace<number>('strong').get('count');
      if (count !== this.#counted) this.#complain(name, 'strong', `counted to ${count}, not ${this.#counted}`);
      const set = new Set(await openSet(client).get('set'));
      const lost = this.#added.filter((item) => !set.has(item));
      if (lost.length > 0) this.#complain(name, 'siblings', `the set has lost ${lost.join(', ')}`);
    }
  }

  async #write(by: LoadClient, kind: Kind, writer: number): Promise<void> {
    const { name, client } = by;
    const keyspace = openKeyspace(client, kind);
    const keys = Array.from({ length: keysOfEach }, (_, number) => `${name}-${writer}-${number}`);
    const own = keys.map((key) => new KeyHistory(key, steps[kind]));
    const all = this.#histories[kind];
    all.push(...own);
    await this.#repeat(name, kind, async (turn) => {
      const history = own[turn % own.length] as KeyHistory;
      const { step, value } = history.begin();
      const { key } = history;
      if (kind === 'siblings') {
        const update = keyspace.update(key, () => (step === 'delete' ? undefined : value));
        if (!(await isMade(update, by))) return history.leaveOpen();
      } else if (step === 'delete') await keyspace.delete(key);
      else if (step === 'set') await keyspace.set(key, value);
      else await keyspace.set(key, value, { ttlMs: step === 'set-for-a-moment' ? momentMs : hourMs });
      history.acknowledge();
      const other = all[(turn * 7) % all.length] as KeyHistory;
      const since = other.acknowledged;
      const read = await keyspace.get(other.key);
      if (!other.allows(read, since)) {
        this.#complain(name, kind, `${other.key} was ${told(read)} after write ${since}`);
      }
    });
  }

  async #changeTogether(by: LoadClient): Promise<void> {
    const { name, client } = by;
    const counters = client.keyspace<number>('strong');
    const sets = openSet(client);
    await this.#repeat(name, 'shared keys', async (turn) => {
      await counters.update('count', (count = 0) => count + 1);
      this.#counted += 1;
      const item = `${name}-${turn}`;
      if (
        await isMade(
          sets.update('set', (items = []) => [...items, item]),
          by,
        )
      )
        this.#added.push(item);
    });
  }

  async #list({ name, client }: LoadClient): Promise<void> {
    await this.#repeat(name, 'scan', async (turn) => {
      const found: string[] = [];
      for await (const { key } of client.keyspace('plain').scan({ prefix: 'lasting-', values: turn % 2 === 0 })) {
        found.push(String(key));
      }
      const distinct = new Set(found).size;
      if (found.length !== lasting.length || distinct !== lasting.length) {
        this.#complain(name, 'plain', `a scan found ${found.length} keys, ${distinct} distinct, of ${lasting.length}`);
      }
      // In the earlier releases a scan costs as much as hundreds of writes.
      await sleep(4 * pauseMs);
    });
  }

  async #repeat(name: string, what: string, work: (turn: number) => Promise<void>): Promise<void> {
    for (let turn = 0; !this.#end.signal.aborted; turn += 1) {
      try {
        await work(turn);
        this.#calls += 1;
        await sleep(Math.random() * 2 * pauseMs);
      } catch (error) {
        this.#complain(name, what, String(error));
        await sleep(100);
      }
    }
  }

  #complain(name: string, what: string, complaint: string): void {
    this.complaints.push(`${name}, ${what}: ${complaint}`);
  }
}

/** Whether a write beside siblings was acknowledged; else nobody knows what became of it. */
async function isMade(update: Promise<unknown>, { givesUpSiblings }: LoadClient): Promise<boolean> {
  try {
    await update;
    return true;
  } catch (error) {
    if (givesUpSiblings === true && (error as KvError).code === 'WRITE_UNKNOWN') return false;
    throw error;
  }
}

function openKeyspace(client: KvClient, kind: Kind) {
  const latest = (all: readonly Written[]): Written => all.reduce((a, b) => (a.number > b.number ? a : b));
  return client.keyspace<Written>(kind, kind === 'siblings' ? { resolve: latest } : {});
}

function openSet(client: KvClient) {
  return client.keyspace<string[]>('siblings', { resolve: (all) => [...new Set(all.flat())] });
}

function told(written: Written | undefined): string {
  return written === undefined ? 'absent' : `write ${written.number}`;
}
