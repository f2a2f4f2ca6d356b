import { type KvClient, KvError, type ScanBounds } from '@kv/client-sdk';
import { openKv } from '@kv/embedded';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { realPorts } from '../base/ports.ts';
import { type Database, type JobContext, openDatabase, queue } from '../index.ts';
import { fixture, hooked, outcomeOf } from '../testing/fixture.ts';
import { aborted, manualTime, until } from '../testing/time.ts';

const store = fixture();
const mail = queue(z.string(), { backoffMs: [10, 20] });
const whenEmpty = () => until(async () => (await store.keys('mail.due')).length === 0);

describe('a job', () => {
  it('runs once among several workers, within their concurrency, and leaves no key behind', async () => {
    const db = await store.open({ mail });
    const jobs = Array.from({ length: 60 }, (_, n) => `job ${n}`);
    await db.transaction((tx) => jobs.slice(0, 30).map((job) => tx.mail.enqueue(job, { id: job })));
    const done: string[] = [];
    let most = 0;
    for (let worker = 0; worker < 3; worker += 1) {
      let running = 0;
      const run = async (job: string) => {
        most = Math.max(most, (running += 1));
        await until(() => most >= 4);
        done.push(job);
        running -= 1;
      };
      db.mail.work(run, { concurrency: 4 });
    }
    await Promise.all(jobs.slice(30).map((job) => db.mail.enqueue(job)));
    await whenEmpty();
    expect([done.sort(), most]).toEqual([jobs.sort(), 4]);
    expect((await store.keys('mail')).filter((key) => !/^mail.(signal|floor)/.test(key))).toEqual([]);
  });

  it('is enqueued only if it fits the schema and its transaction commits, and only once for each id', async () => {
    const db = await store.open({ mail });
    expect(await outcomeOf(db.mail.enqueue(1 as never))).toBe('SCHEMA');
    await outcomeOf(db.transaction((tx) => Promise.reject(new Error(tx.mail.enqueue('never')))));
    await Promise.all([1, 2, 3].map(() => db.mail.enqueue('once', { id: 'a' })));
    const done: string[] = [];
    db.mail.work((job) => done.push(job));
    await whenEmpty();
    await db.mail.enqueue('again', { id: 'a' });
    await whenEmpty();
    expect(done).toEqual(['once', 'again']);
  });

  it('that always fails blocks no other job, becomes a dead letter, and can be retried', async () => {
    const db = await store.open({ mail });
    const runs: string[] = [];
    await db.transaction((tx) => [tx.mail.enqueue('bad', { id: 'a' }), tx.mail.enqueue('good', { id: 'b' })]);
    db.mail.work((job, { attempt }) => {
      runs.push(`${job} ${attempt}`);
      if (job === 'bad') throw new Error('no such address');
    });
    await whenEmpty();
    expect(runs).toEqual(['bad 1', 'good 1', 'bad 2', 'bad 3']);
    expect(store.errors.map(String)).toEqual(
      ['runs again in 10 ms', 'runs again in 20 ms', 'is now a dead letter'].map(
        (next) => `CollectionError: job "a" of mail failed, and ${next}: no such address`,
      ),
    );
    expect((await db.mail.deadLetters()).items).toMatchObject([
      { id: 'a', job: 'bad', attempts: 3, error: 'no such address' },
    ]);
    await db.mail.retry('a');
    await whenEmpty();
    expect(runs).toHaveLength(7);
    await db.mail.discard('a');
    expect(await outcomeOf(db.mail.retry('a'))).toBe('NOT_FOUND');
  });

  it.each([
    ['an error without a message', Object.assign(new Error(), { message: undefined }), 'Error'],
    ['a plain object', { message: 'no such address' }, 'no such address'],
    [
      'an object without a prototype',
      Object.create(null) as unknown,
      'a thrown value that cannot be converted to a string',
    ],
  ])('whose handler throws %s blocks no other job', async (_, thrown, error) => {
    const db = await store.open({ mail: queue(z.string(), { backoffMs: [] }) });
    await db.transaction((tx) => [tx.mail.enqueue('bad', { id: 'a' }), tx.mail.enqueue('good', { id: 'b' })]);
    db.mail.work((job) => {
      if (job === 'bad') throw thrown;
    });
    await whenEmpty();
    expect((await db.mail.deadLetters()).items).toMatchObject([{ id: 'a', error }]);
  });

  it('stays a dead letter while another job has its id', async () => {
    const db = await store.open({ mail: queue(z.string(), { backoffMs: [] }) });
    await db.mail.enqueue('first', { id: 'a' });
    const worker = db.mail.work(() => Promise.reject(new Error('no')));
    await whenEmpty();
    await worker.stop();
    await db.mail.enqueue('second', { id: 'a' });
    expect(await outcomeOf(db.mail.retry('a'))).toBe('DUPLICATE');
    expect((await db.mail.deadLetters()).items).toMatchObject([{ job: 'first' }]);
  });

  it('of the largest size can become a dead letter', { tags: 'thorough' }, async () => {
    const db = await store.open({ mail: queue(z.string(), { backoffMs: [0] }) });
    const job = 'x'.repeat(1_000_000 - 2);
    expect(await outcomeOf(db.mail.enqueue(`${job}x`))).toBe('TOO_LARGE');
    await db.mail.enqueue(job, { id: 'i'.repeat(4000) });
    db.mail.work(() => Promise.reject(new Error('\0'.repeat(5000))));
    await whenEmpty();
    expect((await db.mail.deadLetters()).items).toHaveLength(1);
  });
});

describe('the stored position at which the scan of a queue shard starts', () => {
  const start = Date.UTC(2026, 0, 1);
  /** A program whose clock stands still. Its transactions begin in shard 1, and its workers raise the floor after each job. */
  const programAt = (wallMs: number, client?: KvClient) => {
    const [clock, random] = [
      { ...realPorts.clock, wallMs: () => wallMs },
      { ...realPorts.random, next: () => 0 },
    ];
    return store.open({ mail }, { ports: { ...realPorts, clock, random } }, client);
  };
  const runOne = async (db: Database<{ mail: typeof mail }>) => {
    const worker = db.mail.work(() => void worker.stop());
    await whenEmpty();
    await worker.stop();
  };

  it('lets a new worker skip the finished jobs', async () => {
    await (await programAt(start)).mail.enqueue('old');
    await runOne(await programAt(start + 60_000));
    const starts: unknown[] = [];
    const spying = hooked(store.kv, (method, run, argument) => {
      if (method === 'scanPage') starts.push((argument as ScanBounds).range?.gte);
      return run();
    });
    (await programAt(start + 120_000, spying)).mail.work(() => undefined);
    await until(() => starts.length > 0);
    expect(starts[0]).toBe(`mail.due/{mail.1}00${start + 55_000}/`);
  });

  it.each([
    ['before it is raised', 'commit'],
    ['while it is raised', 'set'],
    ['after it was raised', 'none'],
  ])('does not hide a job that a program with a slow clock enqueues %s', { tags: 'thorough' }, async (_, step) => {
    const slow = await programAt(start);
    await slow.mail.enqueue('first');
    const enqueueLate = async () => {
      while ((await store.keys('mail.due/{mail.1}')).length === 0) await slow.mail.enqueue('late');
    };
    let hasRun = false;
    const interrupted = hooked(store.kv, async (method, run) => {
      if (hasRun && method === step) await enqueueLate();
      return await run();
    });
    const db = await programAt(start + 60_000, interrupted);
    const worker = db.mail.work(() => ((hasRun = true), void worker.stop()));
    await until(() => hasRun);
    await worker.stop();
    if (step === 'none') await enqueueLate();
    (await store.open({ mail })).mail.work(() => undefined, { concurrency: 8 });
    await whenEmpty();
  });
});

describe('a worker', () => {
  it('sends nothing while it waits for a delayed job', async () => {
    const time = manualTime();
    let calls = 0;
    const counting = hooked(store.kv, (_, run) => ((calls += 1), run()));
    const db = await store.open({ mail }, { ports: time.ports }, counting);
    await db.mail.enqueue('later', { delayMs: 3_600_000 });
    const done: string[] = [];
    db.mail.work((job) => done.push(job));
    await until(() => time.nextInMs() === 3_600_000);
    const before = calls;
    await store.keys();
    expect([calls, done]).toEqual([before, []]);
    await time.pass(3_600_000);
    await whenEmpty();
    expect(done).toEqual(['later']);
  });

  it('keeps its lease while it can renew it, and otherwise loses the job to another worker', async () => {
    const time = manualTime();
    let isCut = false;
    const unreliable = hooked(store.kv, (_, run) =>
      isCut ? Promise.reject(new KvError('UNREACHABLE', 'cut off')) : run(),
    );
    const setTimer = vi.fn(time.ports.timers.set);
    // A get can see a renewed lease before the worker has its answer. Time may pass only once the worker has planned the next renewal.
    const whenPlanned = (count: number) =>
      until(() => setTimer.mock.calls.filter(([delayMs]) => delayMs === 10_000).length === count);
    const [first, second] = [
      await store.open({ mail }, { ports: { ...time.ports, timers: { set: setTimer } } }, unreliable),
      await store.open({ mail }, { ports: time.ports }),
    ];
    await first.mail.enqueue('long');
    const runs: JobContext[] = [];
    first.mail.work((_, context) => runs.push(context) && aborted(context.signal));
    await until(() => runs.length === 1);
    second.mail.work((_, context) => runs.push(context));
    const [key = ''] = await store.keys('mail.due');
    const leaseLeftMs = async () =>
      ((await store.raw.get(key)) as { leasedUntil: number }).leasedUntil - time.ports.clock.wallMs();
    for (let renewals = 0; renewals < 5; renewals += 1) {
      await time.pass(10_000);
      await whenPlanned(renewals + 2);
      expect(await leaseLeftMs()).toBe(30_000);
    }
    expect(runs.map(({ signal }) => signal.aborted)).toEqual([false]);
    isCut = true;
    await time.pass(30_000);
    await whenEmpty();
    expect(runs.map(({ attempt, signal }) => [attempt, signal.aborted])).toEqual([
      [1, true],
      [2, false],
    ]);
  });

  it('waits for its running job at stop(), or with `abort` returns the job to the queue', async () => {
    const db = await store.open({ mail });
    await db.mail.enqueue('job');
    const events: string[] = [];
    const worker = db.mail.work(async (_, { signal }) => {
      events.push('began');
      await aborted(signal);
      signal.throwIfAborted();
    });
    await until(() => events.length > 0);
    void worker.stop().then(() => events.push('stopped'));
    expect(await store.keys('mail.due')).toHaveLength(1);
    events.push('aborting');
    await worker.stop({ abort: true });
    db.mail.work((_, { attempt }) => events.push(`attempt ${attempt}`));
    await whenEmpty();
    expect([events, store.errors]).toEqual([['began', 'aborting', 'stopped', 'attempt 2'], []]);
  });

  it('gives up a job that has been interrupted ten times', async () => {
    const db = await store.open({ mail });
    await db.mail.enqueue('deadly');
    const [key = ''] = await store.keys('mail.due');
    await store.raw.update(key, (stored) => ({ ...(stored as object), attempts: 10 }));
    db.mail.work(() => expect.unreachable());
    await whenEmpty();
    expect((await db.mail.deadLetters()).items).toMatchObject([
      { job: 'deadly', error: 'the job was interrupted 10 times' },
    ]);
  });

  it('stops without an error when its client is closed', async () => {
    const [kv, time, errors] = [await openKv(), manualTime(), [] as unknown[]];
    const db = await openDatabase(kv, 'db', { mail }, { ports: time.ports, onError: (error) => errors.push(error) });
    db.mail.work(() => undefined);
    await kv.close();
    await until(() => time.nextInMs() === Infinity);
    expect(errors).toEqual([]);
  });
});
