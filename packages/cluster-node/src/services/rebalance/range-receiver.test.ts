import { setImmediate } from 'node:timers/promises';
import { CrashableFileSystem, MemoryManifest } from '@kv/lsm-storage/contract';
import { inlineJobs, noCodec, StorageEngine } from '@kv/lsm-storage/core';
import { zeroStamp } from '@kv/quorum';
import { type CopiedRange, encodeRecordMeta, type Message } from '@kv/wire';
import type { ChangeLogPage, IncomingRangeRecord } from '@kv/wire/internal';
import { expect, it, vi } from 'vitest';
import { SendWindow } from '../../base/send-window.ts';
import { createCounters } from '../../base/counters.ts';
import type { Range } from '../../base/range.ts';
import { TimeSlices } from '../../base/time-slices.ts';
import { rangesIn } from '../../cluster/topology/ranges.ts';
import { PurgeCandidates } from '../../replica/ranges/purge-candidates.ts';
import { recordsIn } from '../../replica/ranges/range-records.ts';
import { RangeTree } from '../../replica/trees/range-tree.ts';
import { RangeTrees } from '../../replica/trees/range-trees.ts';
import { unsliced, VirtualTime } from '../../testing/virtual-time.ts';
import { FailedSources } from './failed-sources.ts';
import { RangeReceiver, type RangeReceiverDependencies } from './range-receiver.ts';

interface Question {
  readonly to: string;
  readonly message: Message;
  readonly answered: (page: ChangeLogPage | CopiedRange) => void;
  readonly failed: () => void;
}

const entries = [{ key: Uint8Array.of(1), meta: new Uint8Array(0) }];

/** Without the root of a tree, the log does not explain the differences, so the receiver compares the trees. */
const unknownChanges: ChangeLogPage = {
  type: 'change-log-page',
  changes: [],
  cursor: { generation: 1, position: 0 },
  isLast: true,
  watermark: zeroStamp,
};

/** Creates the receiver of a range that is yet to be copied from this member. */
function receiverFrom(
  from: string | undefined,
  ask: (question: Question) => void,
  more: object,
  partition = 1,
): RangeReceiver {
  const dependencies = {
    ...unsliced,
    changeLogs: { read: () => ({ changes: [] }) },
    failedSources: new FailedSources({ clock: new VirtualTime() }),
    handshake: { hasGreeted: () => true },
    health: { of: () => undefined },
    transfers: { isRemote: () => false },
    counters: createCounters(),
    deletions: new PurgeCandidates(),
    throttle: { reserve: async () => () => undefined },
    engine: { iterator: () => [], batch: () => Promise.resolve(), flushBacklog: () => undefined },
    clock: { monotonicMs: () => 0 },
    options: {},
    incomingRanges: { of: () => ({ since: 5, state: 'copying' }) },
    peers: { ask },
    failures: { writeFailed: () => undefined },
    room: {},
    deadlines: { of: () => undefined },
    trees: { of: () => undefined, rebuild: () => Promise.resolve() },
    repairer: { isCounted: () => true },
    topology: () => ({ state: {}, moveOf: () => undefined }),
    ...more,
  } as unknown as RangeReceiverDependencies;
  Object.assign(dependencies.incomingRanges, { leftovers: { erase: () => Promise.resolve(true) } });
  const step = { range: { partition, keyspaceId: 1 }, records: recordsIn({ mode: 'eventual' }), from, since: 5 };
  return new RangeReceiver(dependencies, { ...step, places: 3, epoch: 5 });
}

it('a page that arrives after its move has ended is not written, because the range is already erased', async () => {
  let record: IncomingRangeRecord | undefined = { since: 5, state: 'copying' };
  let answer: ((page: CopiedRange) => void) | undefined;
  const batch = vi.fn(() => Promise.resolve());
  const receiver = receiverFrom('a', ({ answered }) => (answer = answered), {
    engine: { iterator: () => [], batch, flushBacklog: () => undefined },
    incomingRanges: { of: () => record },
  });
  receiver.tick('copying');
  await setImmediate();
  record = undefined;
  receiver.copy.stop();
  answer?.({ type: 'copied-range', entries, isLast: false, busyForMs: 0 });
  await setImmediate();
  expect(answer).toBeDefined();
  expect(batch).not.toHaveBeenCalled();
});

it('no page is requested while the flushes of the engine are behind', async () => {
  const ask = vi.fn();
  let flushed = (): void => undefined;
  const flushBacklog = (): Promise<void> => new Promise((resolve) => (flushed = resolve));
  receiverFrom('a', ask, { engine: { iterator: () => [], flushBacklog } }).tick('copying');
  await setImmediate();
  expect(ask).not.toHaveBeenCalled();
  flushed();
  await setImmediate();
  expect(ask).toHaveBeenCalledOnce();
});

it('ranges whose sender is down do not block the others in the send window', async () => {
  const time = new VirtualTime();
  let pages = 0;
  const ask = ({ to, answered, failed }: Question): void => {
    if (to === 'down') return failed();
    pages += 1;
    time.set(10, () => answered({ type: 'copied-range', entries, isLast: false, busyForMs: 0 }));
  };
  const throttle = new SendWindow({ clock: time, timers: time });
  const receivers = ['down', 'down', 'down', 'up'].map((from, at) =>
    receiverFrom(from, ask, { throttle, clock: time }, at),
  );
  for (let now = 0; now < 5000; now += 50) {
    // Failed ranges are retried before their pauses in the window are over.
    if (now === 0 || now % 250 === 100) for (const receiver of receivers) receiver.tick('copying');
    time.advance(50);
    await setImmediate();
  }
  expect(pages).toBeGreaterThan(10);
});

it('in a leave, a silent owner delays only the ranges in progress, and is asked again after ten minutes', async () => {
  const time = new VirtualTime();
  const asked: string[] = [];
  const ask = ({ to, message, answered, failed }: Question): void => {
    if (message.type !== 'copy-range') return;
    asked.push(to);
    if (to === 'silent') time.set(5000, failed);
    else answered({ type: 'copied-range', entries, isLast: true, busyForMs: 0 });
  };
  const state = { members: [{ id: 'leaver' }], elastic: { leaving: [0] } };
  const parts = {
    clock: time,
    failedSources: new FailedSources({ clock: time }),
    stateOf: () => 'alive',
    throttle: new SendWindow({ clock: time, timers: time }),
    topology: () => ({
      state,
      moveOf: () => undefined,
      keyspaceById: () => ({}),
      member: () => ({}),
      owners: () => ['leaver', 'silent'],
    }),
  };
  const receivers = Array.from({ length: 20 }, (_, at) => receiverFrom('leaver', ask, parts, at));
  for (let now = 0; now < 7000; now += 250) {
    for (const receiver of receivers) receiver.tick('copying');
    await setImmediate();
    time.advance(250);
  }
  expect(asked).toEqual([...Array<string>(3).fill('silent'), ...Array<string>(20).fill('leaver')]);
  time.advance(600_000);
  receiverFrom('leaver', ask, parts, 20).tick('copying');
  await setImmediate();
  expect(asked.at(-1)).toBe('silent');
});

it('the hash tree of a range is built once, however often the sender cannot compare it yet', async () => {
  const tree = new RangeTree(3);
  tree.finish();
  const rebuild = vi.fn(() => Promise.resolve());
  let refusals = 0;
  const ask = ({ message, answered, failed }: Question): void => {
    if (message.type === 'copy-range') return answered({ type: 'copied-range', entries, isLast: true, busyForMs: 0 });
    refusals += 1;
    failed();
  };
  const receiver = receiverFrom('a', ask, {
    trees: { of: () => tree, peek: () => tree, rebuild, buildRange: () => false },
    repairer: { isCounted: () => true },
    watermarks: { of: () => ({ watermark: zeroStamp }) },
  });
  for (let turn = 0; turn < 5; turn += 1) {
    receiver.tick('copying');
    await setImmediate();
  }
  expect(refusals).toBe(5);
  expect(rebuild).toHaveBeenCalledTimes(1);
});

/** Parts of a member with a disk, and with hash trees of its records. The range has no other owner. */
async function partsWithDisk(partitions = 2) {
  const ports = { fileSystem: new CrashableFileSystem(), manifest: new MemoryManifest() };
  const clock = { now: () => 0, pause: () => Promise.resolve() };
  const engine = await StorageEngine.open({ ...ports, jobs: inlineJobs, codec: noCodec, clock });
  const keyspace = { id: 1, mode: 'eventual' };
  const state = { partitions, keyspaces: [keyspace] };
  const topology = {
    state,
    keyspaceById: () => keyspace,
    holds: () => true,
    moveOf: () => undefined,
    owners: () => ['self'],
  };
  const strategies = { rangeTree: (levels: number) => new RangeTree(levels) };
  const options = { repairTreeLevels: 2 };
  const parts = {
    self: 'self',
    deletions: new PurgeCandidates(),
    engine,
    strategies,
    topology: () => topology,
    options,
  };
  const trees = new RangeTrees({ ...parts, ...unsliced } as unknown as ConstructorParameters<typeof RangeTrees>[0]);
  let record: IncomingRangeRecord = { since: 5, state: 'copying' };
  const note = (_: Range, next: IncomingRangeRecord): Promise<void> => {
    record = next;
    return Promise.resolve();
  };
  return {
    ...parts,
    trees,
    incomingRanges: { of: () => record, note },
    repairer: { isCounted: (range: Range) => trees.of(range)?.complete === true },
    timers: { set: () => undefined },
    watermarks: { of: () => ({ watermark: zeroStamp }) },
  };
}

it.each(['nothing', 'a failure', 'a recount'])(
  'the hash tree counts each copied entry once, with %s between pages',
  async (event) => {
    const parts = await partsWithDisk();
    const { engine, trees } = parts;
    const range = { partition: 1, keyspaceId: 1 };
    const stored = [1, 2, 3].map((key) => {
      const version = { ms: key, counter: 0, actor: '0'.repeat(32) };
      const meta = encodeRecordMeta({ kind: 'value', version, codec: 0, rawLength: 1, contentType: '' });
      return { key: Uint8Array.of(key), meta, value: Uint8Array.of(key) };
    });
    let isStillToCome = event !== 'nothing';
    /** The requests after the last page. */
    const compared: Message[] = [];
    const ask = ({ message, answered, failed }: Question): void => {
      if (message.type === 'change-log-read') return answered(unknownChanges);
      if (message.type !== 'copy-range') {
        compared.push(message);
        return;
      }
      const at = message.after?.[0] ?? 0;
      const page = { entries: stored.slice(at, at + 1), isLast: at === 2, busyForMs: 0 };
      const answer = (): void => answered({ type: 'copied-range', ...page });
      if (at !== 1 || !isStillToCome) return answer();
      isStillToCome = false;
      if (event === 'a failure') failed();
      else void trees.rebuild(range).then(answer);
    };
    const count = vi.spyOn(trees.of(range) as RangeTree, 'count');
    const receiver = receiverFrom('a', ask, parts);
    for (let turn = 0; compared.length === 0 && turn < 1000; turn += 1) {
      receiver.tick('copying');
      await setImmediate();
    }
    const counted = trees.of(range);
    expect([compared.length, counted?.complete, counted?.tree.entries]).toEqual([1, true, 3]);
    // Only a rebuild of the tree reads copied entries back.
    expect(count.mock.calls.some(([found]) => found.length > 0)).toBe(event === 'a recount');
    await engine.close();
  },
);

it('the memory of a page goes back to the pool, and nothing reads it afterwards', async () => {
  const parts = await partsWithDisk();
  const range = { partition: 1, keyspaceId: 1 };
  const version = { ms: 1, counter: 0, actor: '0'.repeat(32) };
  const meta = encodeRecordMeta({ kind: 'value', version, codec: 0, rawLength: 1, contentType: '' });
  const give = vi.fn(({ buffer }: Uint8Array) => new Uint8Array(buffer).fill(0xff));
  // The next request leaves only after the page is stored.
  const throttle = { reserve: () => setImmediate(() => undefined) };
  let isCopied = false;
  const ask = ({ message, answered }: Question): void => {
    if (message.type !== 'copy-range') return void (isCopied = true);
    const next = (message.after?.[0] ?? 0) + 1;
    const frame = Uint8Array.of(next, next, ...meta);
    const entry = { key: frame.subarray(0, 1), value: frame.subarray(1, 2), meta: frame.subarray(2) };
    answered({ type: 'copied-range', entries: [entry], isLast: next >= 3, busyForMs: 0 });
  };
  receiverFrom('a', ask, { ...parts, throttle, framePool: { give } }).tick('copying');
  await vi.waitUntil(() => isCopied, { interval: 1 });
  const { storageKey } = recordsIn({ mode: 'eventual' });
  expect([...parts.engine.iterator({})]).toMatchObject(
    [1, 2, 3].map((each) => ({ key: storageKey(range, Uint8Array.of(each)), value: Uint8Array.of(each), meta })),
  );
  expect(give).toHaveBeenCalledTimes(3);
  await parts.engine.close();
});

it('the receiver takes over a range although its only owner was removed during the copying', async () => {
  const parts = await partsWithDisk();
  receiverFrom('a', ({ failed }) => failed(), parts).tick('copying');
  await setImmediate();
  const receiver = receiverFrom(undefined, () => undefined, parts);
  receiver.tick('copying');
  await setImmediate();
  receiver.tick('handing-over');
  await setImmediate();
  expect(receiver.state).toBe('taken');
  await parts.engine.close();
});

it('records erased at the start of a move stay out of the hash tree, even with no owner to copy from', async () => {
  const parts = await partsWithDisk();
  const counted = parts.trees.of({ partition: 1, keyspaceId: 1 });
  counted?.finish();
  counted?.written(Uint8Array.of(1), { before: undefined, after: Uint8Array.of(1) }, false);
  const receiver = receiverFrom(undefined, () => undefined, parts);
  for (const phase of ['copying', 'handing-over'] as const) {
    receiver.tick(phase);
    await setImmediate();
  }
  expect([receiver.state, counted?.tree.entries]).toEqual(['taken', 0]);
  await parts.engine.close();
});

it('rebuilding any number of hash trees after a restart leaves time for requests', async () => {
  const parts = await partsWithDisk(32);
  const timers = new VirtualTime();
  let now = 0;
  const iterator = parts.engine.iterator.bind(parts.engine);
  vi.spyOn(parts.engine, 'iterator').mockImplementation((options) => {
    const made = iterator(options);
    made.takeMany = () => {
      now += 1;
      return [];
    };
    return made;
  });
  const slices = new TimeSlices({ clock: { monotonicMs: () => now, wallMs: () => now }, ready: () => true, timers });
  const trees = new RangeTrees({ ...parts, slices } as unknown as ConstructorParameters<typeof RangeTrees>[0]);
  const isCounted = (range: Range): boolean => trees.of(range)?.complete === true;
  const more = { incomingRanges: { of: () => ({ since: 5, state: 'copied' }) }, trees, repairer: { isCounted } };
  for (let partition = 0; partition < 32; partition += 1) {
    receiverFrom('a', () => undefined, more, partition).tick('handing-over');
  }
  for (let turn = 1; turn <= 16; turn += 1) {
    await setImmediate();
    expect(rangesIn(parts.topology() as never).filter(isCounted)).toHaveLength(2 * turn);
    timers.advance(0);
  }
  await parts.engine.close();
});

it('an owner that loses records while a missing replica is restored does not count as a complete replica', async () => {
  const owners = ['self', 'a', 'b', 'c', 'down'];
  const note = vi.fn(() => Promise.resolve());
  const receiver = receiverFrom(undefined, () => undefined, {
    self: 'self',
    topology: () => ({ state: {}, keyspaceById: () => ({}), owners: () => owners }),
    stateOf: (member: string) => (member === 'down' ? 'down' : 'alive'),
    incomingRanges: { of: () => ({ since: 5, state: 'copied' }), note },
  });
  const damaged = new Set<string>();
  const lost = [{ gte: Uint8Array.of(1), lt: Uint8Array.of(2) }];
  vi.spyOn(receiver.copy, 'handOver').mockImplementation((from) => Promise.resolve(damaged.has(from) ? lost : []));
  const look = vi.spyOn(receiver.copy, 'look').mockImplementation((from) => {
    damaged.add(from);
    return Promise.resolve(0);
  });
  receiver.tick('handing-over');
  await setImmediate();
  expect(look).toHaveBeenCalled();
  expect(note).not.toHaveBeenCalled();
  damaged.clear();
  look.mockResolvedValue(0);
  receiver.tick('handing-over');
  await setImmediate();
  expect(note).toHaveBeenCalledOnce();
});
