/** Atomic changes and reads on real members, in virtual time. */
import type { Version } from '@kv/quorum';
import { decodeFrame } from '@kv/wire';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { ChangeResult } from '../../base/requests.ts';
import { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import {
  abandon,
  add,
  begin,
  beginChange,
  beginRead,
  bytes,
  change,
  check,
  cluster,
  first,
  get,
  hooks,
  keyspace,
  read,
  remove,
  resultOf,
  scan,
  second,
  set,
  stall,
  stamp,
  start,
  text,
  total,
  until,
  valuesIn,
} from '../../testing/atomic-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';
import { TestMirror } from '../../testing/test-mirror.ts';
import { TestWatcher } from '../../testing/test-watcher.ts';

afterEach(() => cluster.close());

describe('an atomic change', () => {
  it('writes all its keys under one version, and leaves no intent', async () => {
    await start();
    await cluster.change(first, 'gone', 'x');
    const result = await change(first, [set('b', '1'), add('n', 5), remove('gone'), check('free'), set('a', '2')]);
    expect(result.outcome).toBe('applied');
    expect(await read(second, 'a', 'b', 'n', 'gone', 'free', 'a')).toEqual(['2', '1', '5', undefined, undefined, '2']);
    for (const key of ['a', 'b', 'n']) {
      expect(await cluster.get(second, key, { keyspace })).toMatchObject({
        version: (result as { version: Version }).version,
      });
    }
    const queries = total('acceptorQueries');
    await cluster.elapse(5000);
    expect(total('acceptorQueries')).toBe(queries);
  });

  it('takes four rounds for two keys, needs no promises or reads, and forwards two steps to other nodes', async () => {
    await start();
    const [owner] = cluster.placesOf('a').owners as [TestMember];
    const other = [...'bcdefghij'].find((key) => cluster.placesOf(key).owners[0] !== owner)!;
    const parts = [add('a', -1), add(other, 1)];
    await change(owner, parts);
    await cluster.elapse(100);
    const sent: string[] = [];
    cluster.tap(({ type }) => void sent.push(type));
    await change(owner, parts);
    await cluster.elapse(3000);
    const counts = ['accept', 'atomic-step', 'prepare', 'register-query'].map(
      (type) => sent.filter((each) => each === type).length,
    );
    expect(counts).toEqual([7, 2, 0, 0]);
  });

  it.each([0, 1, 2])('is not disturbed by an atomic read at member %i right after its commit', async (reader) => {
    await start();
    const keys = [...'abcdef'];
    const parts = keys.map((key) => add(key, 1));
    await change(first, parts);
    await cluster.elapse(100);
    const sent: string[] = [];
    cluster.tap(({ type }) => void sent.push(type));
    await change(first, parts);
    expect(await read(cluster.members[reader]!, ...keys)).toEqual(keys.map(() => '2'));
    await cluster.elapse(3000);
    const count = (type: string) => sent.filter((each) => each === type).length;
    // Each key takes two rounds. The `hold` round of each key but the primary goes to only one other owner.
    expect([count('prepare'), count('accept')]).toEqual([0, 3 * keys.length + 1]);
    // There are two passes. The first may have to ask the third owner, and to read the primary key.
    expect(count('register-query')).toBeLessThanOrEqual(5 * keys.length);
  });

  it("needs one round on a contended key, because unlocking shares a round with the next change's lock", async () => {
    await start();
    await change(first, [add('a', 1), add('total', 1)]);
    await cluster.elapse(100);
    let accepts = 0;
    cluster.tap((sent) => void (sent.type === 'accept' && text(sent.key) === 'total' && (accepts += 1)));
    const changes = Array.from({ length: 20 }, (_, row) => beginChange(first, [set(`row${row}`, ''), add('total', 1)]));
    for (const each of changes) expect((await resultOf(each)).outcome).toBe('applied');
    await cluster.elapse(100);
    // Besides one round for each change, one round finds the key held, and one releases it at the end. The first two rounds
    // only hold the key, so they go to one other owner. The other rounds go to two.
    expect(accepts).toBe(2 + 2 * changes.length);
    expect(await get(first, 'total')).toBe('21');
  });

  it('names every key that fails, and changes nothing', async () => {
    await start();
    const { version } = (await change(first, [set('a', '1'), set('b', 'word'), set('c', '3')])) as { version: Version };
    const parts = [{ ...set('d', '4'), ...check('d') }, check('c', stamp()), add('b', 1), check('a'), set('e', '5')];
    expect(await change(second, parts)).toMatchObject({ outcome: 'conflict', failed: [1, 2, 3] });
    expect(await scan(first)).toEqual(['a=1', 'b=word', 'c=3']);
    expect((await change(second, [check('a', version), check('c', version), set('d', '4')])).outcome).toBe('applied');
  });

  it('is applied once if several members run the same operation, concurrently or later', async () => {
    await start();
    const [parts, operation] = [[add('a', 1), add('b', 1), add('c', 1)], stamp()];
    const tries = cluster.members.map((member) => beginChange(member, parts, { operation }));
    const results = [];
    for (const each of tries) results.push(await resultOf(each));
    await cluster.change(first, 'b', '7');
    results.push(await change(second, parts, { operation }));
    expect(new Set(results.map(({ receipt: _, ...result }) => JSON.stringify(result))).size).toBe(1);
    expect(await read(first, 'a', 'b', 'c')).toEqual(['1', '7', '1']);
  });

  it('stays a conflict when it is retried, even if its check would pass now', async () => {
    await start();
    await cluster.change(first, 'b', 'taken');
    const [parts, operation] = [[set('a', '1'), check('b')], stamp()];
    expect(await change(first, parts, { operation })).toMatchObject({ outcome: 'conflict', failed: [1] });
    await cluster.change(first, 'b', undefined);
    expect(await change(second, parts, { operation })).toMatchObject({ outcome: 'conflict', failed: [1] });
    expect(await get(first, 'a')).toBe('absent');
  });

  it('ends as unknown if its primary key has forgotten the operation', async () => {
    await start();
    const operation = stamp();
    await change(first, [add('a', 1), add('b', 1)], { operation });
    await cluster.elapse(11_000);
    for (let count = 0; count < 20; count += 1) {
      await cluster.change(first, 'a', '0', { operation: { ...stamp(), actor: count.toString().padStart(32, '0') } });
    }
    expect(await change(second, [add('a', 1), add('b', 1)], { operation })).toMatchObject({
      outcome: 'unknown',
      reason: 'forgotten',
    });
    expect(await read(first, 'a', 'b')).toEqual(['0', '1']);
  });

  it.each([2, 50])(
    'completes among many changes of the same keys at %i ms a frame, and atomic reads see a consistent sum',
    { tags: 'thorough' },
    async (ms) => {
      await start({ members: 4 });
      hooks.hopMs = ms;
      const keys = ['a', 'b', 'c', 'd'];
      await change(
        first,
        keys.map((key) => add(key, 0)),
      );
      const reads: ReturnType<typeof beginRead>[] = [];
      const changes = Array.from({ length: 40 }, (_, index) => {
        const at = cluster.members[index % 4]!;
        if (index % 8 === 0) reads.push(beginRead(at, keys));
        return beginChange(
          at,
          [add(keys[index % 4]!, -2), add(keys[(index + 1) % 4]!, 1), add(keys[(index + 2) % 4]!, 1)],
          { timeoutMs: 60_000 },
        );
      });
      for (const each of changes) expect((await resultOf(each)).outcome).toBe('applied');
      for (const each of reads)
        expect(valuesIn(await resultOf(each)).reduce((sum, value) => sum + Number(value), 0)).toBe(0);
      expect(await read(first, ...keys)).toEqual(['0', '0', '0', '0']);
    },
  );

  it('gives values their time to live and content type', async () => {
    await start();
    await change(first, [
      set('a', '1', { ttlMs: 2000 }),
      set('b', '2', { ttlMs: 2000, contentType: 'x/y' }),
      set('c', '3'),
    ]);
    expect(await cluster.get(first, 'b', { keyspace })).toMatchObject({
      contentType: 'x/y',
      deadline: expect.any(Number) as number,
    });
    await cluster.elapse(3000);
    expect(await read(first, 'a', 'b', 'c')).toEqual([undefined, undefined, '3']);
  });

  it('does not deadlock an atomic read when a value that the read has locked expires', async () => {
    await start({ options: { hedgeAfterMs: 1000 } });
    hooks.hopMs = 25;
    await change(first, [set('lease', 'mine', { ttlMs: 2000 }), add('hot', 1)]);
    await cluster.elapse(300);
    const [writer, reader] = cluster.placesOf('hot').owners as [TestMember, TestMember];
    const { copies } = reader.node!;
    const delay = copies.delay.bind(copies);
    let holds = 0;
    // The read holds the lease at once, and its other key only after the lease has expired.
    copies.delay = (write, refused) => {
      if ((holds += 1) > 1) return delay(write, refused);
      cluster.time.set(2500, write);
      return true;
    };
    // A write happens between every two passes, until the read holds its keys.
    const replies: (() => void)[] = [];
    reader.intercept = (frame, from) => {
      const receive = () => reader.node!.receive(from, frame);
      if (holds === 0 && decodeFrame(frame).message.type === 'register-query-many-reply') replies.push(receive);
      else receive();
    };
    const startedAt = cluster.time.monotonicMs();
    const reading = beginRead(reader, ['hot', 'lease']);
    for (let pass = 0; pass < 3; pass += 1) {
      await until(() => replies.length > 0);
      await cluster.change(writer, 'hot', String(pass));
      for (const receive of replies.splice(0)) receive();
    }
    expect(valuesIn(await resultOf(reading))).toEqual(['2', undefined]);
    expect(cluster.time.monotonicMs() - startedAt).toBeLessThan(4000);
  });

  it('accepts 128 keys and 1 MiB, and refuses more', async () => {
    await start();
    const many = Array.from({ length: 128 }, (_, index) => set(String(index).padStart(8, '0'), 'x'.repeat(8184)));
    expect((await change(first, many)).outcome).toBe('applied');
    for (const [parts, code] of [
      [[...many, check('one more')], 'INVALID_KEYS'],
      [[], 'INVALID_KEYS'],
      [[set('a', '1'), check('a')], 'INVALID_KEYS'],
      [[...many.slice(1), set('a', 'x'.repeat(8192))], 'VALUE_TOO_LARGE'],
      [[set('', '1')], 'KEY_EMPTY'],
      [[set('a', '1', { ttlMs: -1 })], 'INVALID_TTL'],
      [[set('a', '1', { contentType: '\n' })], 'INVALID_CONTENT_TYPE'],
    ] as const) {
      await expect(change(first, [...parts])).rejects.toMatchObject({ code });
    }
    await expect(change(first, [set('a', '1')], { keyspace: 'default' })).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
    });
    await cluster.change(first, 'large', 'x'.repeat(1024 * 1024));
    await expect(read(first, 'large', 'large', 'large', '00000000')).rejects.toMatchObject({
      code: 'ANSWER_TOO_LARGE',
    });
  });

  it('is refused without a trace if one of its keys has no majority', async () => {
    await start({ members: 5 });
    await change(first, [set('a', 'old')]);
    const ownersOf = (key: string) => cluster.placesOf(key).owners;
    const far = [...'bcdefghijklmnop'].find(
      (key) => ownersOf(key).filter((owner) => !ownersOf('a').includes(owner)).length === 2,
    )!;
    for (const owner of ownersOf(far)) if (!ownersOf('a').includes(owner)) await cluster.kill(owner);
    const [at] = ownersOf('a') as [TestMember];
    expect(await change(at, [set('a', 'new'), set(far, 'new')])).toMatchObject({
      outcome: 'unavailable',
      reason: 'too-few-replicas',
    });
    expect(await get(at, 'a')).toBe('old');
  });
});

it('a writer does not wait until its deadline behind the change of a coordinator that lacks CPU time', async () => {
  await start();
  const [live, starved] = cluster.placesOf('b').owners as [TestMember, TestMember];
  await stall('commit', [add('a', 10), add('b', 10)], starved);
  vi.spyOn(Responsiveness.prototype, 'lagOf').mockImplementation((member) => (member === starved.id ? 200 : 0));
  expect((await change(live, [add('a', 1), add('b', 1)], { timeoutMs: 1000 })).outcome).toBe('applied');
  expect(await read(live, 'a', 'b')).toEqual(['1', '1']);
});

it('only the first change waits for a first owner that gossips but does not answer requests', async () => {
  await start();
  const [stuck, live] = cluster.placesOf('b').owners as [TestMember, TestMember];
  await change(live, [add('a', 1), add('b', 1)]);
  stuck.intercept = (frame, from) =>
    decodeFrame(frame).message.type !== 'atomic-step' && stuck.node?.receive(from, frame);
  await change(live, [add('a', 1), add('b', 1)]);
  await cluster.elapse(3000);
  const startedAt = cluster.time.monotonicMs();
  expect((await change(live, [add('a', 1), add('b', 1)])).outcome).toBe('applied');
  expect(cluster.time.monotonicMs() - startedAt).toBeLessThan(300);
});

describe('after its coordinator has died', () => {
  it.each([
    ['commit', ['old', 'old', undefined]],
    ['release', ['new', undefined, 'new']],
  ] as const)('before the %s, gets and scans see all of a change or none, without waiting', async (before, values) => {
    await start();
    await change(first, [set('a', 'old'), set('b', 'old')]);
    await abandon(before, [set('a', 'new'), remove('b'), set('c', 'new')]);
    expect(await read(second, 'a', 'b', 'c')).toEqual(values);
    expect(await scan(second)).toEqual(values.flatMap((value, index) => (value ? `${'abc'[index]}=${value}` : [])));
    expect(total('intentsAbandoned')).toBe(0);
  });

  it.each([
    ['commit', '1'],
    ['release', '11'],
  ] as const)(
    'before the %s, a writer waits less than two seconds, though the member is silent',
    async (before, sum) => {
      await start();
      const [dead, live] = cluster.placesOf('b').owners as [TestMember, TestMember];
      await abandon(before, [add('a', 10), add('b', 10), add('c', 10)], dead);
      dead.intercept = () => undefined;
      await dead.node!.close();
      const startedAt = cluster.time.monotonicMs();
      const request = { keyspace, key: bytes('b'), to: { type: 'add', by: 1 } } as const;
      expect((await resultOf(begin<ChangeResult>((...ends) => live.node!.change(request, ...ends)))).outcome).toBe(
        'applied',
      );
      expect(cluster.time.monotonicMs() - startedAt).toBeLessThan(2000);
      const nextAt = cluster.time.monotonicMs();
      expect((await change(live, [add('a', 1), add('c', 1)])).outcome).toBe('applied');
      expect(cluster.time.monotonicMs() - nextAt).toBeLessThan(2000);
      expect(await read(live, 'a', 'b', 'c')).toEqual([sum, sum, sum]);
    },
  );

  it('only the first change waits for a silent first owner', async () => {
    await start();
    const [dead, live] = cluster.placesOf('b').owners as [TestMember, TestMember];
    await change(live, [add('a', 1), add('b', 1)]);
    await cluster.elapse(100);
    dead.intercept = () => undefined;
    await dead.node!.close();
    await change(live, [add('a', 1), add('b', 1)]);
    const startedAt = cluster.time.monotonicMs();
    expect((await change(live, [add('a', 1), add('b', 1)])).outcome).toBe('applied');
    expect(cluster.time.monotonicMs() - startedAt).toBeLessThan(300);
  });

  it.each(['dead', 'silent'])(
    'a writer does not wait for each of the queued requests of the %s coordinator',
    async (how) => {
      await start();
      const [live, dead] = cluster.placesOf('b').owners as [TestMember, TestMember];
      await stall('commit', [add('a', 1), add('b', 1)], dead);
      for (let count = 0; count < 40; count += 1) beginChange(dead, [add('a', 1), add('b', 1)]);
      await until(() => live.node!.counters.intentWaits >= 40);
      dead.intercept = () => undefined;
      await (how === 'dead' ? cluster.kill(dead) : dead.node!.close());
      const startedAt = cluster.time.monotonicMs();
      const result = await change(live, [add('b', 1)], { timeoutMs: 20_000 });
      expect(result.outcome).toBe('applied');
      expect(cluster.time.monotonicMs() - startedAt).toBeLessThan(2000);
      expect(await read(live, 'a', 'b')).toEqual([undefined, '1']);
    },
  );

  it.each(['nothing', 'stop', 'kill', 'join'] as const)(
    'the owners release the keys of the change by themselves (cluster event: %s)',
    { tags: 'thorough' },
    async (event) => {
      await start();
      await abandon('release', [set('a', 'new'), set('b', 'new')]);
      if (event === 'join') await cluster.addMember();
      else if (event !== 'nothing') {
        for (const member of cluster.members) await cluster[event](member);
        for (const member of cluster.members) await cluster.restart(member);
      }
      await cluster.elapse(event === 'nothing' ? 3500 : 10_000);
      const queries = total('acceptorQueries');
      expect(await get(second, 'b')).toBe('new');
      expect(total('acceptorQueries') - queries).toBe(2);
    },
  );

  it.each([
    ['commit', ['a=old', 'b=old', 'c=']],
    ['release', ['a=new', 'a=old', 'b=', 'b=old', 'c=', 'c=new']],
  ] as const)('before the %s, a watcher sees only committed states, including the latest', async (before, seen) => {
    await start();
    await change(first, [set('a', 'old'), set('b', 'old')]);
    const watcher = new TestWatcher(second, keyspace).add('a', 'b', 'c');
    await cluster.elapseUntil(() => watcher.seen.length === 3);
    await stall(before, [set('a', 'new'), remove('b'), set('c', 'new')]);
    await cluster.kill(first);
    await cluster.elapse(5000);
    expect(watcher.seen.toSorted()).toEqual(seen);
    await change(second, [set('a', 'last'), set('b', 'last'), check('d')]);
    await cluster.elapse(500);
    expect(watcher.seen.slice(seen.length).sort()).toEqual(['a=last', 'b=last']);
  });

  it.each([
    ['commit', []],
    ['release', ['a=new', 'b=', 'c=new']],
  ] as const)(
    'before the %s, a client that polls the changes of a prefix gets only committed states',
    async (before, news) => {
      await start({ keyspaces: [{ name: keyspace, replicas: 3, mode: 'strong', changesKeptMs: 60_000 }] });
      await change(first, [set('a', 'old'), set('b', 'old')]);
      const mirror = await new TestMirror(cluster, keyspace).catchUp(second);
      await stall(before, [set('a', 'new'), remove('b'), set('c', 'new')]);
      await cluster.kill(first);
      for (let polls = 0; polls < 15; polls += 1) await mirror.poll(second);
      // A key that never had a value may be reported as deleted.
      const seen = new Set(mirror.seen.filter((state) => state !== 'c=' && state !== 'nothing='));
      expect([...seen].sort()).toEqual(['a=old', 'b=old', 'synced', ...news].sort());
    },
  );

  it('a value that the change has checked expires only after the change is aborted', async () => {
    await start();
    const { version } = (await change(first, [set('lease', 'mine', { ttlMs: 1000 })])) as { version: Version };
    await cluster.elapse(500);
    await abandon('commit', [set('a', 'new'), check('lease', version)]);
    await cluster.elapse(500);
    const steps: string[] = [];
    hooks.onStep = ({ action }) => void steps.push(action.kind);
    expect(await get(second, 'lease')).toBe('absent');
    expect([...new Set(steps)]).toEqual(['abort', 'release']);
  });
});

it('the first atomic change of a cluster needs no change of the topology', async () => {
  await start();
  await cluster.kill(second);
  await cluster.kill(first);
  await cluster.restart(first);
  await cluster.elapseUntil(() => first.node!.ready);
  const { epoch } = first.node!.topology;
  expect((await change(first, [set('a', '2'), set('b', '2')])).outcome).toBe('applied');
  expect(first.node!.topology.epoch).toBe(epoch);
});
