/**
 * Programs with older and newer declarations make random transactions and queries, and crash at random calls, while
 * indexes are filled, checked and dropped. Every answer must be that of a plain Map, and so must the copy of a feed.
 */
import { KvError } from '@kv/client-sdk';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { collection, counters, type Database, queue, type Transaction } from './index.ts';
import { fixture, hooked, outcomeOf } from './testing/fixture.ts';

const store = fixture();
const User = z.object({ email: z.string(), city: z.string(), age: z.number(), team: z.string().optional() });
type User = z.output<typeof User>;
const unique = { email: 'email' } as const;
const byCity = ['city', 'age'] as const;
const byTeam = 'team';
const byDecade = (user: User) => Math.floor(user.age / 10);

/** Version 1 stores ages as they are given. The last declaration reads such records as one year older, or not at all. */
const users = [
  collection(User, { unique }),
  collection(User, { unique, indexes: { byCity, byTeam } }),
  collection(User, { unique, indexes: { byCity, byTeam, byDecade } }),
  collection(User, {
    unique: { email: { by: 'email', stable: true } },
    indexes: { byCity: { by: byCity, spread: true }, byTeam },
    version: 2,
    migrate(stored) {
      if (isOdd(User.parse(stored))) throw new Error('odd');
      return older(User.parse(stored));
    },
  }),
] as const;
const older = (user: User): User => ({ ...user, age: user.age + 1 });
const isOdd = (user: User): boolean => user.city === '}{';
const declarationAt = (level: number) => ({
  users: users[level] as (typeof users)[1],
  stock: counters(),
  mail: queue(z.string()),
});
type Parts = ReturnType<typeof declarationAt>;

const id = fc.constantFrom('a', 'b', 'c', 'd', '{e}', 'f f');
const city = fc.constantFrom('Oslo', 'Oslo 2', '}{');
const age = fc.integer({ min: -20, max: 20 });
const team = fc.constantFrom('red', 'blue');
const fields = { email: fc.constantFrom(...'pqrstuvw'), city, age, team };
const write = fc.oneof(
  fc.record({
    type: fc.constantFrom('insert', 'put', 'put'),
    id,
    user: fc.record(fields, { requiredKeys: ['email', 'city', 'age'] }),
  }),
  fc.record({ type: fc.constant('patch'), id, changes: fc.record(fields, { requiredKeys: [] }) }),
  fc.record({ type: fc.constant('delete'), id }),
  fc.record({ type: fc.constant('add'), by: fc.integer({ min: -3, max: 3 }) }),
);
const step = fc.record({
  at: fc.nat(2),
  upgrades: fc.nat(5).map((n) => n === 0),
  /** The program drops this index, unless it declares it. */
  drops: fc.option(fc.constantFrom('byCity', 'byTeam', 'byDecade'), { freq: 2 }),
  /** The program crashes after this many further calls, either before or after the next call takes effect. */
  crash: fc.option(fc.record({ calls: fc.nat(6), isAfter: fc.boolean() }), { freq: 2 }),
  writes: fc.array(write, { minLength: 1, maxLength: 3 }),
  query: fc.record({ city, from: age, team }),
});
type Write = typeof write extends fc.Arbitrary<infer Value> ? Value : never;
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

interface Model {
  users: Map<string, User>;
  /** The ids of the users that the last declaration cannot read. */
  unreadable: Set<string>;
  stock: number;
}

/** Returns the next state, or the possible error codes if the transaction must fail. */
function expected(before: Model, writes: readonly Write[]): Model | string[] {
  const [model, codes] = [structuredClone(before), [] as string[]];
  for (const each of writes) {
    if (each.type === 'add') {
      if ((model.stock += each.by) < 0) codes.push('OUT_OF_BOUNDS');
      continue;
    }
    if (model.unreadable.delete(each.id) && each.type === 'patch') codes.push('odd');
    if (each.type === 'delete') model.users.delete(each.id);
    else {
      const old = model.users.get(each.id);
      const user = each.type === 'patch' ? old && { ...old, ...each.changes } : each.user;
      const isTaken = [...model.users].some(([other, { email }]) => other !== each.id && email === user?.email);
      if (isTaken || (each.type === 'insert' && old !== undefined)) codes.push('DUPLICATE');
      if (user === undefined) codes.push('NOT_FOUND');
      else model.users.set(each.id, { ...user });
    }
  }
  return codes.length > 0 ? codes : model;
}

function apply(tx: Transaction<Parts>, each: Write): void {
  if (each.type === 'add') tx.stock.add('tea', each.by, { min: 0 });
  else if (each.type === 'delete') tx.users.delete(each.id);
  else if (each.type === 'patch') void tx.users.patch(each.id, each.changes);
  else if (each.type === 'put') tx.users.put(each.id, each.user);
  else tx.users.insert({ id: each.id, ...each.user });
}

/** A program that starts again with its declaration after a crash. */
class Program {
  level = 0;
  crash: Step['crash'] = null;
  #db: Database<Parts> | undefined;
  /** Rises with each crash. */
  #life = 0;

  restart(level: number): void {
    void this.#db?.close();
    [this.level, this.#db] = [level, undefined];
  }

  async run<Result>(work: (db: Database<Parts>) => Promise<Result>): Promise<Result> {
    for (;;) {
      const life = this.#life;
      try {
        return await work((this.#db ??= await this.#open()));
      } catch (error) {
        if (this.#life === life) throw error;
        this.restart(this.level);
      }
    }
  }

  #open(): Promise<Database<Parts>> {
    const life = this.#life;
    const crashed = new KvError('CLOSED', 'the program has crashed');
    const client = hooked(store.kv, async (_, run) => {
      const { crash } = this;
      if (life !== this.#life) throw crashed;
      if (crash === null || (crash.calls -= 1) >= 0) return await run();
      this.crash = null;
      if (crash.isAfter) await run().catch(() => undefined);
      this.#life += 1;
      this.restart(this.level);
      throw crashed;
    });
    return store.open(declarationAt(this.level), {}, client);
  }
}

/** Keeps a copy of the readable users. */
class Follower {
  readonly copy = new Map<string, User>();
  #cursor: string | undefined;
  #level = 0;
  #stop = (): Promise<unknown> => Promise.resolve();

  /** Continues at the cursor in a new program. After a migration it lists the users again, because that changes no stored record. */
  async restart(level: number): Promise<void> {
    await this.stop();
    if (level !== this.#level) [this.#level, this.#cursor] = [level, void this.copy.clear()];
    const db = await store.open(declarationAt(level), { changesKeptMs: 3_600_000 });
    const feed = db.users.changes({ cursor: this.#cursor, onUnreadable: ({ id }) => this.copy.delete(id!) });
    const following = (async () => {
      for await (const change of feed) {
        if (change.type === 'set') this.copy.set(change.id, change.record);
        else if (change.type === 'delete') this.copy.delete(change.id);
        else if (change.type === 'reset') this.copy.clear();
        this.#cursor = change.cursor;
      }
    })();
    this.#stop = () => Promise.all([feed.return(), following, db.close()]);
  }

  stop(): Promise<unknown> {
    return this.#stop();
  }
}

const seeds = Array.from({ length: process.env['KV_SOAK'] === undefined ? 6 : 20 }, (_, n) => n + 1);

const title = 'the database behaves like a Map, with seed %i';
it.each(seeds.slice(0, 1))(title, compareWithMap);
it.each(seeds.slice(1))(title, { tags: 'thorough' }, compareWithMap);

async function compareWithMap(seed: number): Promise<void> {
  const programs = [new Program(), new Program(), new Program()];
  let model: Model = { users: new Map(), unreadable: new Set(), stock: 0 };
  let newest = 0;
  const jobs: string[] = [];
  const everyone = () => [...model.users].map(([id, user]) => ({ id, ...user })).sort((a, b) => (a.id < b.id ? -1 : 1));
  const records = () => everyone().filter(({ id }) => !model.unreadable.has(id));
  /** The indexes that were dropped since the last change of the version. */
  const dropped = new Set<string>();
  const follower = new Follower();
  const expectCopy = () =>
    expect.poll(() => follower.copy, { interval: 5 }).toEqual(new Map(records().map((user) => [user.id, user])));
  await follower.restart(0);
  const steps = await fc.sample(fc.noBias(step), { seed, numRuns: 50 });

  for (const [number, { upgrades, drops, crash, writes, query, at }] of steps.entries()) {
    const program = programs[at]!;
    program.crash = crash && { ...crash };
    if (upgrades && program.level < 3) {
      program.restart(program.level < newest ? newest : (newest += 1));
      if (program.level === 3 && programs.filter(({ level }) => level === 3).length === 1) {
        model.unreadable = new Set(
          everyone()
            .filter(isOdd)
            .map(({ id }) => id),
        );
        model.users = new Map([...model.users].map(([id, user]) => [id, older(user)]));
        // An unreadable record would hold back an index that was never complete.
        if (model.unreadable.size > 0) await (await store.open(declarationAt(2))).ready();
        dropped.clear();
        await follower.stop();
        await program.run((db) => db.users.get('none'));
        await follower.restart(3);
      }
    }
    if (drops !== null && newest < 3 && program.level < (drops === 'byDecade' ? 2 : 1)) {
      await program.run((db) => db.dropIndex('users', drops));
      dropped.add(drops);
    }
    const mayBeRefused = program.level < newest && newest >= 2;

    const name = `step ${number}`;
    const transaction = (tx: Transaction<Parts>) => {
      for (const each of writes) apply(tx, each);
      tx.mail.enqueue(name);
    };
    const outcome = await outcomeOf(program.run((db) => db.transaction(transaction, { idempotencyKey: name })));
    const next = expected(model, writes);
    expect([...(Array.isArray(next) ? next : ['ok']), ...(mayBeRefused ? ['OUTDATED'] : [])], name).toContain(outcome);
    if (outcome === 'ok') {
      model = next as Model;
      jobs.push(name);
    }

    if (number % 10 === 4) await follower.restart(newest === 3 ? 3 : 0);
    if (number % 10 === 9) await expectCopy();

    if (program.level === 0 || (newest === 3 && program.level < 3)) continue;
    /** After a drop, the program may have to start again before it gets an answer. */
    const ask = <Result>(index: string, work: (db: Database<Parts>) => Promise<Result>) =>
      program.run(work).catch((error: Error & { code?: string }) => {
        if (!dropped.has(index)) throw error;
        expect(['OUTDATED', 'INDEX_NOT_READY'], name).toContain(error.code);
        program.restart(newest);
        return program.run(work);
      });
    const { items, unreadable = [] } = await ask('byTeam', (db) => db.users.byTeam.page(query.team));
    const members = everyone().filter((user) => user.team === query.team);
    expect([items, unreadable.sort()], name).toEqual([
      members.filter(({ id }) => !model.unreadable.has(id)),
      members.map(({ id }) => id).filter((id) => model.unreadable.has(id)),
    ]);

    const inCity = (db: Database<Parts>) =>
      Array.fromAsync(db.users.byCity.list(query.city, { range: { gte: query.from } }));
    if (model.unreadable.size > 0) {
      expect(await outcomeOf(program.run(inCity)), name).toBe('INDEX_NOT_READY');
      continue;
    }
    // The first call may join a pass that has met a record which is readable by now.
    if (newest === 3) await program.run((db) => db.ready().catch(() => db.ready()));
    const matching = records().filter((user) => user.city === query.city && user.age >= query.from);
    expect(await ask('byCity', inCity), name).toEqual(matching.sort((a, b) => a.age - b.age));
  }

  for (const program of programs) program.restart(newest);
  await expectCopy();
  await follower.stop();
  const cleaner = await store.open(declarationAt(newest));
  for (const id of model.unreadable) await cleaner.users.delete(id);
  const db = await store.open(declarationAt(newest));
  expect([await db.verify(), await Array.fromAsync(db.users.list()), await db.stock.get('tea')]).toEqual([
    [],
    records(),
    model.stock,
  ]);
  const done: string[] = [];
  db.mail.work((job) => done.push(job), { concurrency: 4 });
  await expect.poll(() => store.keys('mail.due'), { timeout: 60_000 }).toEqual([]);
  expect(done.sort()).toEqual(jobs.sort());
}
