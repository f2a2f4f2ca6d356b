/** A store in this process, and databases on it that are closed after each test. */
import type { Keyspace, KvClient } from '@kv/client-sdk';
import { type EmbeddedKv, openKv } from '@kv/embedded';
import { afterAll, afterEach, beforeAll } from 'vitest';
import { type Database, type DatabaseOptions, type Declaration, openDatabase } from '../index.ts';

export interface Fixture {
  readonly kv: EmbeddedKv;
  /** The keyspace of this test's database. */
  readonly raw: Keyspace;
  /** The errors that the databases of this test have reported. */
  readonly errors: unknown[];
  /** Each call stands for another program on the same database. */
  open<Parts extends Declaration>(parts: Parts, options?: DatabaseOptions, client?: KvClient): Promise<Database<Parts>>;
  keys(prefix?: string): Promise<string[]>;
  /** Copies the database. The returned function puts the copy in its place, as the last step of `kv restore --keyspace` does. */
  backUp(): Promise<() => Promise<unknown>>;
}

export function fixture(): Fixture {
  let kv: EmbeddedKv;
  let test = 0;
  const opened: AsyncDisposable[] = [];
  const errors: unknown[] = [];
  beforeAll(async () => {
    kv = await openKv({ timeoutMs: 60_000 });
  });
  afterEach(async () => {
    if (opened.length === 0) return;
    for (const db of opened.splice(0)) await db[Symbol.asyncDispose]();
    await kv.keyspaces.drop(`db-${test}`, { confirm: `db-${test}` });
    errors.length = 0;
    test += 1;
  });
  afterAll(() => kv.close());
  return {
    errors,
    get kv() {
      return kv;
    },
    get raw() {
      return kv.keyspace(`db-${test}`);
    },
    async open(parts, options, client = kv) {
      const onError = (error: unknown) => void errors.push(error);
      const db = await openDatabase(client, `db-${test}`, parts, { timeoutMs: 60_000, onError, ...options });
      opened.push(db);
      return db;
    },
    async backUp() {
      const copy = `${this.raw.name}-copy`;
      await kv.keyspaces.create(copy, { mode: 'strong' });
      const entries = (await Array.fromAsync(this.raw.scan())).filter(({ key }) => !/^~\w+-lock/.test(String(key)));
      await kv.keyspace(copy).setMany(entries.map(({ key, value }) => [key, value] as const));
      return () => kv.keyspaces.rename(copy, this.raw.name, { replace: true });
    },
    async keys(prefix = '') {
      return (await Array.fromAsync(this.raw.scan({ prefix, order: 'ascending' }))).map(({ key }) => String(key));
    },
  };
}

/** Returns `ok`, or the code of the error. */
export function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(() => 'ok').catch((error: Error & { code?: string }) => error.code ?? error.message);
}

export type Hook = (method: string, run: () => Promise<unknown>, ...args: unknown[]) => Promise<unknown>;

/** Returns a client whose single reads, writes, pages and commits go through the hook. */
export function hooked(kv: KvClient, hook: Hook): KvClient {
  const patch = <Target extends object>(target: Target, method: string): void => {
    const original = Reflect.get(target, method) as (...args: unknown[]) => Promise<unknown>;
    Reflect.set(target, method, (...args: unknown[]) => hook(method, () => original.apply(target, args), ...args));
  };
  const keyspace = (name: string): Keyspace => {
    const opened = kv.keyspace(name);
    for (const method of ['get', 'getEntry', 'set', 'scanPage']) patch(opened, method);
    const atomic = opened.atomic.bind(opened);
    opened.atomic = () => {
      const change = atomic();
      patch(change, 'commit');
      return change;
    };
    return opened;
  };
  return { keyspaces: kv.keyspaces, keyspace } as unknown as KvClient;
}
