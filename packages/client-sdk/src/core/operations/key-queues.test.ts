import { compareVersions, type Version } from '@kv/quorum';
import type { AtomicWrite, ChangeTo, Message } from '@kv/wire';
import { maxOrderedChanges } from '@kv/wire/internal';
import { beforeEach, describe, expect, it } from 'vitest';
import { aVersion, changeByChange, found, refuse, singleRequestsIn, writeReply } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { KvError } from '../values/errors.ts';

let cluster: FakeCluster;
let kv: KvClient;
let strong: Keyspace<number>;
let eventual: Keyspace<number>;
/** The writes that the nodes have applied to the key `k`, in that order. */
let applied: string[];
let newest: Version;

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const times = <Item>(count: number, make: (n: number) => Item): Item[] =>
  Array.from({ length: count }, (_, n) => make(n));

function labelOf(to: ChangeTo | AtomicWrite | undefined): string {
  if (to?.type === 'put') return text(to.value);
  return to?.type === 'add' ? `+${to.by}` : (to?.type ?? 'check');
}

function labelIn(message: Message): string | undefined {
  if (message.type === 'atomic-change') return labelOf(message.parts.find(({ key }) => text(key) === 'k')?.to);
  if (message.type === 'change' && text(message.key) === 'k') return labelOf(message.to);
  return message.type === 'put' && text(message.key) === 'k' ? text(message.value) : undefined;
}

/** Answers every read with 7, and treats every condition as true. */
const serve: Behaviour = (message, node) => {
  if (message.type === 'ordered-changes') return changeByChange(cluster, serve)(message, node);
  const label = labelIn(message);
  if (message.type === 'change' || message.type === 'atomic-change') {
    if (label !== undefined) applied.push(label);
    const reply = { outcome: 'applied', version: message.operation!, receipt: cluster.receipt(2, 2) } as const;
    return message.type === 'change'
      ? { type: 'change-reply', count: 1, ...reply }
      : { type: 'atomic-change-reply', ...reply };
  }
  if (message.type === 'get') return found(cluster, 'application/json', Uint8Array.of(0x37), newest)(message, node);
  if (message.type !== 'put') return 'silence';
  if (label !== undefined && compareVersions(message.version!, newest) > 0) {
    newest = message.version!;
    applied.push(label);
  }
  return writeReply(cluster, 'applied')(message, node);
};

/** Answers the first `count` attempts of the write with this label with `fault`. */
function disturb(label: string, fault: Behaviour, count = 1): void {
  let left = count;
  cluster.everywhere((message, node) => {
    const hasWrite = singleRequestsIn(message).map(labelIn).includes(label);
    return (hasWrite && left-- > 0 ? fault : serve)(message, node);
  });
}

function outcomes(calls: readonly Promise<unknown>[]): Promise<string[]> {
  const failed = ({ code, outcome }: KvError): string => `${code} ${outcome}`;
  return cluster.settle(Promise.all(calls.map((call) => call.then(() => 'ok', failed))));
}

const all = <Result>(calls: readonly Promise<Result>[]): Promise<Result[]> => cluster.settle(Promise.all(calls));

beforeEach(async () => {
  cluster = new FakeCluster();
  cluster.further.push({ ...cluster.topology().keyspaces[0]!, id: 2, name: 'strong', mode: 'strong', sloppy: false });
  cluster.everywhere(serve);
  kv = await cluster.connect();
  strong = kv.keyspace('strong');
  eventual = kv.keyspace();
  applied = [];
  newest = aVersion;
});

describe('writes to a key of a strong keyspace', () => {
  const validate = (value: unknown) =>
    new Promise<{ value: unknown }>((done) => cluster.time.set(20, () => done({ value })));
  const validated = () => kv.keyspace('strong', { schema: { '~standard': { version: 1, vendor: 'test', validate } } });
  const writes: Record<string, () => Promise<unknown>> = {
    '1': () => strong.set('k', 1),
    '2': () => strong.set('k', 2, { ifAbsent: true, timeoutMs: 20_000 }),
    '3': () => strong.batch([{ type: 'set', key: 'k', value: 3 }]),
    '4': () => validated().setMany([['k', 4]]),
    '5': () => validated().atomic().set('a', 0).set('k', 5).commit(),
    '6': () => strong.update('k', () => 6),
    '7': () => strong.touch('k', { ttlMs: 1000 }),
    '+1': () => strong.increment('k'),
    '+2': () => strong.increment('k', 2, { max: 10 }),
    '+3': () => strong.atomic().increment('k', 3, { min: 0 }).commit(),
    check: () => strong.atomic().check('k', undefined).set('a', 0).commit(),
    delete: () => strong.delete('k'),
  };

  it.each<[string, Behaviour]>([
    ['is refused as BUSY', refuse('BUSY')],
    ['loses its link', () => 'break'],
  ])('apply in call order if the first %s', { tags: 'thorough' }, async (_, fault) => {
    for (const [first, writeFirst] of Object.entries(writes)) {
      for (const [second, writeSecond] of Object.entries(writes)) {
        applied = [];
        disturb(first, fault);
        await all([writeFirst(), writeSecond()]);
        expect(applied).toEqual([first, second]);
      }
    }
  });

  it('keep their order if writes between them time out or are aborted', async () => {
    disturb('1', refuse('BUSY'), 3);
    const abort = new AbortController();
    const calls = [{}, { timeoutMs: 20 }, { signal: abort.signal }, {}].map((options, n) =>
      strong.set('k', n + 1, options),
    );
    abort.abort();
    expect(await outcomes(calls)).toEqual(['ok', 'TIMEOUT rejected', 'ABORTED rejected', 'ok']);
    expect(applied).toEqual(['1', '4']);
  });

  it('continue after a write with an unknown outcome', async () => {
    disturb('1', () => 'silence', Infinity);
    expect(await outcomes([strong.set('k', 1, { timeoutMs: 200 }), strong.set('k', 2)])).toEqual([
      'WRITE_UNKNOWN unknown',
      'ok',
    ]);
  });

  it('do not time out one by one while only their key is unavailable', async () => {
    disturb('1', refuse('NOT_READY'), Infinity);
    let failed = 0;
    void times(30, () => strong.set('k', 1).catch(() => (failed += 1)));
    while (cluster.time.now < 16_000) {
      await cluster.settle(strong.set('other', 0));
      await cluster.time.pass(500);
    }
    expect(failed).toBe(30);
  });

  it('wait for an update whose function is slow', async () => {
    const slow = () => new Promise<number>((done) => cluster.time.set(1500, () => done(1)));
    await all<unknown>([strong.update('k', slow), strong.update('k', () => 2), strong.delete('k')]);
    expect(applied).toEqual(['1', '2', 'delete']);
  });

  it.each([0, 200])(
    'may wait for most of their timeout, also if %i other calls then fill the send queue',
    async (others) => {
      const slow = () => new Promise<number>((done) => cluster.time.set(1500, () => done(1)));
      const update = strong.update('k', slow);
      const calls = [update, strong.delete('k', { timeoutMs: 2000 })];
      const reads = new Promise((done) =>
        cluster.time.set(1503, () => done(Promise.all(times(others, (n) => strong.get(`${n}`))))),
      );
      expect(await outcomes([...calls, reads])).toEqual(['ok', 'ok', 'ok']);
      expect(applied).toEqual(['1', 'delete']);
    },
  );

  it.each([{}, { timeoutMs: 80 }])(
    'overtake an update with the options %o whose function awaits them',
    async (options) => {
      const first = strong.update('k', () => strong.set('k', 1).then(() => 2), options);
      await all([first, strong.update('k', () => 3)]);
      expect(applied).toEqual(['1', '2', '3']);
    },
  );

  it.each<[string, (n: number) => Promise<unknown>]>([
    ['increments', (n) => strong.increment('k', n)],
    ['equal increments with bounds', () => strong.increment('k', 1, { max: 100 })],
    ['atomic changes that count in it', (n) => strong.atomic().set(`row${n}`, 1).increment('k').commit()],
  ])('run together if they are %s', async (_, write) => {
    await all([strong.set('k', 0), ...times(50, write), strong.delete('k')]);
    expect([applied.length, applied[0], applied.at(-1)]).toEqual([52, '0', 'delete']);
    expect(cluster.time.now).toBeLessThan(20);
  });

  it('share the CONFLICT of an earlier write only if they have the same condition, and were called before that write was sent', async () => {
    const conflict = { type: 'change-reply', outcome: 'conflict', receipt: cluster.receipt(2, 2) } as const;
    let conflicts = 0;
    const decide: Behaviour = (change, node) =>
      labelIn(change) === '1' ? (conflicts++, conflict) : serve(change, node);
    cluster.everywhere(changeByChange(cluster, decide));
    const create = (value: number) => strong.set('k', value, { ifAbsent: true });
    const calls = times(50, () => create(1));
    const late = calls[0]!.catch(() => create(2));
    expect(await outcomes([...calls, late])).toEqual([...times(50, () => 'CONFLICT rejected'), 'ok']);
    expect(applied).toEqual(['2']);
    expect(conflicts).toBeLessThanOrEqual(1 + maxOrderedChanges);
  });

  it('fail when the client is closed', async () => {
    const calls = times(20, (n) => strong.set('k', n));
    void kv.close();
    expect((await outcomes(calls)).slice(1)).toEqual(times(19, () => 'CLOSED rejected'));
  });
});

describe('a backlog of unconditional writes', () => {
  it('takes a few round trips, and its versions rise in call order', async () => {
    const options = { timeoutMs: 100 };
    const results = await all(times(3000, (n) => (n % 2 ? strong.set('k', n, options) : strong.delete('k', options))));
    const versions = results.map(({ version }) => version);
    expect(versions).toEqual([...new Set(versions)].sort());
    expect(applied.at(-1)).toBe('2999');
  });

  it('never skips the write before an increment', async () => {
    await all<unknown>(times(41, (n) => (n === 20 ? strong.increment('k') : strong.set('k', n))));
    expect(applied).toEqual(['0', '19', '+1', '40']);
  });

  it('falls back to the second-last write if the last write is rejected', async () => {
    disturb('19', refuse('INVALID_TTL'));
    expect(await outcomes(times(20, (n) => strong.set('k', n)))).toEqual([
      ...times(19, () => 'ok'),
      'INVALID_TTL rejected',
    ]);
    expect(applied).toEqual(['0', '18']);
  });

  it('does not skip a large value, which the nodes may refuse', async () => {
    const large = 'x'.repeat(5000);
    disturb(large, refuse('VALUE_TOO_LARGE'), Infinity);
    const results = await outcomes(times(30, (n) => kv.keyspace('strong').set('k', n === 3 ? large : n)));
    expect(results).toEqual(times(30, (n) => (n === 3 ? 'VALUE_TOO_LARGE rejected' : 'ok')));
  });

  it('does not skip a forbidden delete, and reports FORBIDDEN', async () => {
    disturb('delete', refuse('FORBIDDEN'), Infinity);
    const results = await outcomes(times(30, (n) => (n === 3 ? strong.delete('k') : strong.set('k', n))));
    expect(results).toEqual(times(30, (n) => (n === 3 ? 'FORBIDDEN rejected' : 'ok')));
  });
});

describe('writes to a key of an eventual keyspace', () => {
  it.each(['STAMP_TOO_FAR_AHEAD', 'OPERATION_FORGOTTEN'])(
    'keep their order if the first needs a new stamp after %s',
    async (code) => {
      disturb('1', refuse(code));
      const [first, second] = await all([eventual.set('k', 1), eventual.set('k', 2)]);
      expect(applied).toEqual(['2']);
      expect(first).toMatchObject({ outcome: 'superseded', winner: second!.version });
    },
  );

  it.each([{ w: 1 }, { sloppy: true }])(
    'reach their own quorum if a later write with %o has overtaken them',
    async (weaker) => {
      disturb('1', refuse('STAMP_TOO_FAR_AHEAD'));
      await all([eventual.set('k', 1, { sloppy: false }), eventual.set('k', 2, { sloppy: false, ...weaker })]);
      const sent = cluster.nodes.flatMap(({ received }) => received).filter(({ message }) => labelIn(message) === '1');
      expect([sent.length, applied]).toEqual([2, ['2']]);
    },
  );

  it('report versions in call order if the last write overtakes a write in flight and a write that needs a new stamp', async () => {
    let silences = 1;
    cluster.everywhere((message, node) => {
      if (labelIn(message) === '0') return refuse('STAMP_TOO_FAR_AHEAD')(message, node);
      return labelIn(message) === '1' && (silences -= 1) >= 0 ? 'silence' : serve(message, node);
    });
    const versions = (await all(times(3, (n) => eventual.set('k', n)))).map(({ version }) => version);
    expect(versions).toEqual(versions.toSorted());
  });

  it('keep their order if all need a new stamp', async () => {
    let refusals = 3;
    cluster.everywhere((...request) =>
      (labelIn(request[0]) && refusals-- > 0 ? refuse('STAMP_TOO_FAR_AHEAD') : serve)(...request),
    );
    await all(times(3, (n) => eventual.set('k', n)));
    expect(applied.at(-1)).toBe('2');
  });

  it('succeed without overwriting a later write that was aborted in flight', async () => {
    const abort = new AbortController();
    let refusals = 1;
    cluster.everywhere((message, node) => {
      if (labelIn(message) === '1' && refusals-- > 0) return refuse('STAMP_TOO_FAR_AHEAD')(message, node);
      const reply = serve(message, node);
      if (labelIn(message) === '2') abort.abort();
      return reply;
    });
    const calls = [eventual.set('k', 1), eventual.set('k', 2, { signal: abort.signal })];
    expect(await outcomes(calls)).toEqual(['ok', 'ABORTED unknown']);
    expect([applied, cluster.nodes.flatMap((node) => node.got('put')).length]).toEqual([['2'], 3]);
  });

  it('finish before a later touch() reads the key', async () => {
    disturb('1', refuse('BUSY'));
    await all<unknown>([eventual.set('k', 1), eventual.touch('k', { ttlMs: 1000 })]);
    expect(applied).toEqual(['1', '7']);
  });
});

describe('queued calls', () => {
  it.each([{}, { timeoutMs: 300 }])('fail as UNREACHABLE if no node runs, with the options %o', async (options) => {
    for (const node of cluster.nodes) cluster.stop(node);
    await cluster.time.pass(10);
    const calls = times(80, (n) => strong.set(`key${n % 70}`, n, options));
    expect(new Set(await outcomes(calls))).toEqual(new Set(['UNREACHABLE rejected']));
  });

  it('name the earlier calls for the key in the TIMEOUT error if they time out behind a slow update', async () => {
    const first = strong.update('k', () => new Promise<number>((done) => cluster.time.set(4000, () => done(1))));
    const second = strong.update('k', () => 2, { timeoutMs: 3000 });
    expect(await outcomes([first, second])).toEqual(['ok', 'TIMEOUT rejected']);
    await expect(second).rejects.toThrow('earlier calls for the key');
  });

  it('fail as TIMEOUT if all nodes are frozen', async () => {
    cluster.forgetLinks();
    for (const node of cluster.nodes) node.isDumb = true;
    const calls = times(140, (n) => strong.get(`key${n}`));
    expect((await outcomes(calls)).at(-1)).toBe('TIMEOUT undefined');
  });
});
