import { expect, it } from 'vitest';
import { z } from 'zod';
import { newId } from '../base/ids.ts';
import { jobKey } from '../format/keys.ts';
import { queue } from '../index.ts';
import { fixture, hooked, outcomeOf } from '../testing/fixture.ts';
import { portsAt, until } from '../testing/time.ts';

const store = fixture();
const [now, hour] = [Date.UTC(2026, 0, 1), 3_600_000];
const mail = queue(z.string(), { backoffMs: [hour] });
const open = (client = store.kv) => store.open({ mail }, { ports: portsAt(now) }, client);

it.each(['chosen', undefined])(
  'a job with the id %s is found, replaced and cancelled without a scan',
  async (given) => {
    const db = await open(hooked(store.kv, (method, run) => (method === 'scanPage' ? expect.fail() : run())) as never);
    const id = await db.mail.enqueue('first', { id: given, delayMs: hour });
    expect(await db.mail.get(id)).toEqual({
      id,
      job: 'first',
      state: 'waiting',
      dueAt: new Date(now + hour),
      attempts: 0,
    });
    expect(await db.mail.enqueue('second', { id, replace: true, delayMs: -hour })).toBe(id);
    expect(await db.mail.get(id)).toMatchObject({ job: 'second', dueAt: new Date(now) });
    expect([await db.mail.cancel(id), await db.mail.cancel(id), await db.mail.get(id)]).toEqual([
      true,
      false,
      undefined,
    ]);
    expect([await store.keys('mail.due'), await store.keys('mail/')]).toEqual([[], []]);
  },
);

it('get finds a job after a failed attempt, and after the retry of its dead letter', async () => {
  const db = await open();
  const id = await db.mail.enqueue('job');
  const worker = db.mail.work(() => Promise.reject(new Error('no')));
  await until(() => store.errors.length === 1);
  await worker.stop();
  expect(await db.mail.get(id)).toMatchObject({ dueAt: new Date(now + hour), attempts: 1 });
  const later = await store.open({ mail }, { ports: portsAt(now + hour) });
  later.mail.work(() => Promise.reject(new Error('no')));
  await until(() => store.errors.length === 2);
  await later.close();
  expect(await db.mail.get(id)).toBeUndefined();
  await db.mail.retry(id);
  expect(await db.mail.cancel(id)).toBe(true);
});

it('a transaction sees its own jobs, and replaces or cancels only if it commits', async () => {
  const db = await open();
  await db.mail.enqueue('old', { id: 'a' });
  const failing = db.transaction(async (tx) => {
    tx.mail.enqueue('new', { id: 'a', replace: true });
    const id = tx.mail.enqueue('other');
    expect([(await tx.mail.get('a'))?.job, await tx.mail.cancel('a'), await tx.mail.cancel(id)]).toEqual([
      'new',
      true,
      true,
    ]);
    throw new Error('no');
  });
  expect([await outcomeOf(failing), (await db.mail.get('a'))?.job]).toEqual(['no', 'old']);
  await Promise.all([1, 2, 3, 4].map((n) => db.mail.enqueue('new', { id: 'a', replace: true, delayMs: n })));
  expect(await store.keys('mail.due')).toHaveLength(1);
});

it('cancel frees a reserved id whose job is missing after an import', async () => {
  const db = await open();
  await db.mail.enqueue('lost', { id: 'a' });
  await store.raw.deleteMany(await store.keys('mail.due'));
  expect([await db.mail.cancel('a'), await store.keys('mail/')]).toEqual([false, []]);
});

it('enqueue adds no second job with a generated id while the first job exists', async () => {
  const db = await open();
  const id = await db.transaction((tx) => tx.mail.enqueue('ignored', { id: tx.mail.enqueue('first') }));
  await Promise.all([1, 2, 3].map(() => db.mail.enqueue('ignored', { id })));
  expect([await db.mail.get(id), await db.mail.stats()]).toMatchObject([{ job: 'first' }, { depth: 1 }]);
  await db.transaction((tx) => [void tx.mail.cancel(id), tx.mail.enqueue('second', { id })]);
  expect([await db.mail.get(id), await db.mail.stats()]).toMatchObject([{ job: 'second' }, { depth: 1 }]);
});

it('retrying a dead letter with a generated id never creates a second job with that id', async () => {
  const db = await store.open({ mail: queue(z.string(), { backoffMs: [] }) });
  const id = await db.mail.enqueue('dead');
  const worker = db.mail.work(() => Promise.reject(new Error('no')));
  await until(() => store.errors.length === 1);
  await worker.stop();
  await db.mail.enqueue('other', { id });
  expect(await outcomeOf(db.mail.retry(id))).toBe('DUPLICATE');
  await db.mail.cancel(id);

  let retried: Promise<void> | undefined;
  const overtaken = hooked(store.kv, async (method, run) => {
    if (method === 'commit') await (retried ??= db.mail.retry(id));
    return await run();
  });
  await (await store.open({ mail }, {}, overtaken)).mail.enqueue('ignored', { id });
  expect([await db.mail.get(id), await db.mail.stats()]).toMatchObject([{ job: 'dead' }, { depth: 1 }]);
});

it('a job whose caller chose a UUID of version 7 as its id uses only two keys of a transaction', async () => {
  const db = await open();
  const ids = Array.from({ length: 62 }, () => newId(portsAt(now)));
  await db.transaction((tx) => ids.map((id) => tx.mail.enqueue('job', { id })));
  expect(await db.mail.stats()).toMatchObject({ depth: 62 });
});

it('the stored jobs of release 0.4.0 are found, replaced and cancelled', async () => {
  await store.kv.keyspaces.create(store.raw.name, { mode: 'strong' });
  const generated = newId(portsAt(now - hour));
  const placed = (id: string, named: boolean) =>
    [jobKey('mail', 3, now + hour, id), { id, job: 'old', named, attempts: 0, failures: 0, leasedUntil: 0 }] as const;
  await store.raw.setMany([
    ['~catalog', { format: 1, revision: 1, parts: { mail: { kind: 'queue' } } }],
    ['mail/named', true],
    ['mail/moved', { shard: 0, dueAt: now }],
    ...[placed('named', true), placed('moved', true), placed(generated, false)],
  ]);
  const db = await open();
  for (const id of ['named', 'moved', generated]) {
    expect(await db.mail.get(id)).toMatchObject({ job: 'old' });
    await db.mail.enqueue('new', { id, replace: true });
    expect([(await db.mail.get(id))?.job, await db.mail.cancel(id)]).toEqual(['new', true]);
  }
  expect([await store.keys('mail.due'), await store.keys('mail/')]).toEqual([[], []]);
});
