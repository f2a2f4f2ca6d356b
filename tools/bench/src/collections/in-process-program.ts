/**
 * Measures one store in this process, with one caller, and prints the samples as JSON. Node or Deno runs it, with the
 * arguments STORE FOLDER SECONDS. Each store is imported only when it is measured.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import process from 'node:process';
import type { Order, Store } from './in-process-ours.ts';
import type { Sample } from './workloads.ts';

export type StoreName = 'folder' | 'memory' | 'sqlite' | 'deno';
export type Samples = Readonly<Record<'insert' | 'change' | 'get', Sample>>;

interface DenoChange {
  check(check: { readonly key: readonly unknown[]; readonly versionstamp: null }): DenoChange;
  set(key: readonly unknown[], value: unknown): DenoChange;
  commit(): Promise<{ readonly ok: boolean }>;
}

interface DenoKv {
  atomic(): DenoChange;
  get(key: readonly unknown[]): Promise<{ readonly value: unknown }>;
  close(): void;
}

declare const Deno: { openKv(path: string): Promise<DenoKv> };

async function openOurs(data?: string): Promise<Store> {
  return (await import('./in-process-ours.ts')).openOurs(data);
}

async function openSqlite(folder: string): Promise<Store> {
  const { default: Database } = await import('better-sqlite3');
  const db = new Database(join(folder, 'db')).exec(`pragma journal_mode = wal; pragma synchronous = full;
    create table kv (key text primary key, value text) without rowid;
    create table orders (id text primary key, number text unique, customer text, at integer, value text);
    create index by_customer on orders (customer, at)`);
  const insert = db.prepare('insert into orders values (?, ?, ?, ?, ?)');
  const [add, replace] = [db.prepare('insert into kv values (?, ?)'), db.prepare('replace into kv values (?, ?)')];
  const select = db.prepare('select value from kv where key = ?').pluck();
  const [begin, commit] = [db.prepare('begin immediate'), db.prepare('commit')];
  return {
    insert: (order) => insert.run(randomUUID(), order.number, order.customer, order.at, JSON.stringify(order)),
    change([a, b], order) {
      begin.run();
      add.run(a, JSON.stringify(order));
      replace.run(b, JSON.stringify(order));
      commit.run();
    },
    get: (key) => JSON.parse(select.get(key) as string) as unknown,
    close: () => db.close(),
  };
}

async function openDenoKv(folder: string): Promise<Store> {
  const kv = await Deno.openKv(join(folder, 'db'));
  const create = (change: DenoChange, key: readonly unknown[], value: unknown): DenoChange =>
    change.check({ key, versionstamp: null }).set(key, value);
  const commit = async (change: DenoChange): Promise<void> => {
    if (!(await change.commit()).ok) throw new Error('a check of Deno KV has failed');
  };
  return {
    insert(order) {
      const id = randomUUID();
      const change = create(create(kv.atomic(), ['orders', id], order), ['number', order.number], id);
      return commit(change.set(['byCustomer', order.customer, order.at, id], id));
    },
    change: ([a, b], order) => commit(create(kv.atomic(), [a], order).set([b], order)),
    get: async (key) => (await kv.get([key])).value,
    close: () => kv.close(),
  };
}

const stores: Record<StoreName, (folder: string) => Promise<Store>> = {
  folder: openOurs,
  memory: () => openOurs(),
  sqlite: openSqlite,
  deno: openDenoKv,
};

function newOrder(): Order {
  return {
    number: randomUUID(),
    customer: `c${Math.floor(Math.random() * 10_000)}`,
    at: Date.now(),
    note: 'x'.repeat(100),
  };
}

async function repeat(operate: () => unknown, seconds: number): Promise<Sample> {
  const [startedAt, before] = [performance.now(), process.cpuUsage()];
  let count = 0;
  for (; count === 0 || performance.now() < startedAt + 1000 * seconds; count += 1) await operate();
  const after = process.cpuUsage();
  const processorUs = (after.user + after.system - before.user - before.system) / count;
  return { perSecond: (1000 * count) / (performance.now() - startedAt), processorUs };
}

const [name, folder = '', seconds] = process.argv.slice(2);
const store = await stores[name as StoreName](folder);
/** The first half of the time warms the compiler up. */
const measure = (operate: () => unknown): Promise<Sample> =>
  repeat(operate, Number(seconds) / 2).then(() => repeat(operate, Number(seconds) / 2));
const keys: string[] = [];
const newKey = (): string => keys[keys.push(randomUUID()) - 1] as string;
const samples: Samples = {
  insert: await measure(() => store.insert(newOrder())),
  change: await measure(() => store.change([newKey(), newKey()], newOrder())),
  get: await measure(() => store.get(keys[Math.floor(Math.random() * keys.length)] as string)),
};
await store.close();
console.log(JSON.stringify(samples));
