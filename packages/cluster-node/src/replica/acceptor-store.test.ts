import { setImmediate } from 'node:timers/promises';
import { CrashableFileSystem, MemoryManifest, seededRandom } from '@kv/lsm-storage/contract';
import { inlineJobs, noCodec, StorageEngine, StorageError } from '@kv/lsm-storage/core';
import { type Ballot, HybridLogicalClock, noOperations } from '@kv/quorum';
import {
  type Accept,
  decodeRegisterMeta,
  encodeRecordMeta,
  encodeRegisterValue,
  type Prepare,
  type RegisterValue,
} from '@kv/wire';
import { describe, expect, it, vi } from 'vitest';
import * as fc from 'fast-check';
import { createCounters } from '../base/counters.ts';
import { defaultOptions } from '../base/options.ts';
import { tombstoneRecord } from '../base/record.ts';
import { StorageFailures } from '../base/storage-failures.ts';
import { BallotCeiling } from '../cluster/clocks/ballot-ceiling.ts';
import { firstTopology } from '../cluster/topology/first-topology.ts';
import { RingTopology } from '../cluster/topology/ring-topology.ts';
import { defaultStrategies } from '../node/strategies.ts';
import { unsliced } from '../testing/virtual-time.ts';
import { AcceptorStore } from './acceptor-store.ts';
import { BallotPromises } from './ballot-promises.ts';
import { PurgeCandidates } from './ranges/purge-candidates.ts';
import { RangeOwnership } from './ranges/range-ownership.ts';
import { recordsIn, registers, sealedBallot } from './ranges/range-records.ts';
import { Watermarks } from './ranges/watermarks.ts';
import { StoredIntents } from './ranges/stored-intents.ts';
import { RangeTrees } from './trees/range-trees.ts';
import { purgeRecord } from './write-record.ts';

const self = '00000000-0000-4000-8000-000000000001';
const topology = new RingTopology(
  firstTopology({
    clusterId: '00000000-0000-4000-8000-000000000000',
    partitions: 8,
    members: [{ id: self, name: 'node-1', address: 'memory:1' }],
    keyspaces: [{ id: 1, name: 'strong', replicas: 1, mode: 'strong' }],
  }),
);
const place = { partition: 0, keyspaceId: 1, key: Uint8Array.of(0x6b) };
const ballot = (counter: number): Ballot => ({ counter, proposer: 'p' });
const clock = { now: () => 0, pause: () => Promise.resolve() };

function valued(ms: number): RegisterValue {
  const version = { ms, counter: 0, actor: '0'.repeat(32) };
  const meta = encodeRecordMeta({ kind: 'value', version, codec: 0, rawLength: 1, contentType: '' });
  return { meta, value: Uint8Array.of(ms), memory: noOperations };
}

interface Opened {
  readonly engine: StorageEngine;
  readonly store: AcceptorStore;
  readonly trees: RangeTrees;
  readonly watermarks: Watermarks;
  readonly deletions: PurgeCandidates;
}

const log = { info: () => undefined, warn: () => undefined, error: () => undefined };

function failuresOf(engine: StorageEngine, counters = createCounters()): StorageFailures {
  const wall = { wallMs: () => 0, monotonicMs: () => 0 };
  return new StorageFailures({ clock: wall, log, counters, engine, fatal: refuse });
}

function treesOf(engine: StorageEngine, watermarks: Watermarks, deletions: PurgeCandidates): RangeTrees {
  const made = { self, options: defaultOptions, strategies: defaultStrategies, topology: () => topology };
  return new RangeTrees({
    storedIntents: new StoredIntents(),
    ...made,
    ...unsliced,
    engine,
    failures: failuresOf(engine),
    watermarks,
    deletions,
  });
}

/** @param promiseBytes the memory for promises. Without it, they are stored with their records */
async function open(
  fileSystem: CrashableFileSystem,
  manifest: MemoryManifest,
  current: () => RingTopology = () => topology,
  promiseBytes?: number,
): Promise<Opened> {
  const engine = await StorageEngine.open({ fileSystem, manifest, jobs: inlineJobs, codec: noCodec, clock }, {});
  const counters = createCounters();
  const failures = failuresOf(engine, counters);
  const watermarks = new Watermarks({ engine, failures, topology: () => topology });
  const deletions = new PurgeCandidates();
  const trees = treesOf(engine, watermarks, deletions);
  const hlc = new HybridLogicalClock();
  const parts = { failures, hlc, topology: current, watermarks };
  const promises = promiseBytes === undefined ? undefined : new BallotPromises(parts, promiseBytes);
  const store = new AcceptorStore({
    promises,
    storedIntents: new StoredIntents(),
    engine,
    counters,
    hlc,
    trees,
    failures,
    watermarks,
    deletions,
    ceiling: new BallotCeiling({ engine, failures }),
    losses: { covers: () => false },
    ownership: new RangeOwnership(engine, self, current),
    topology: current,
  });
  return { engine, store, trees, watermarks, deletions };
}

const openHolding = (disk = new CrashableFileSystem(), manifest = new MemoryManifest(), promiseBytes = 1e6) =>
  open(disk, manifest, undefined, promiseBytes);

function refuse(error: unknown): never {
  throw error instanceof Error ? error : new Error(String(error));
}

const toPrepare = (counter: number): Prepare => ({ type: 'prepare', ...place, ballot: ballot(counter) });
const toAccept = (counter: number, value = valued(counter)): Accept => {
  return { type: 'accept', ...place, ballot: ballot(counter), value };
};

function prepare(store: AcceptorStore, counter: number): Promise<unknown> {
  return new Promise((resolve) => store.serve(place, toPrepare(counter), resolve, refuse));
}

function accept(store: AcceptorStore, counter: number, value = valued(counter)): Promise<unknown> {
  return new Promise((resolve) => store.serve(place, toAccept(counter, value), resolve, refuse));
}

function deletedAt(ms: number): RegisterValue {
  return { ...tombstoneRecord({ ms, counter: 0, actor: '0'.repeat(32) }), memory: noOperations };
}

describe('a stored acceptor', () => {
  it('writes nothing to a keyspace that was dropped while the request was queued', async () => {
    let now = topology;
    const { store, engine } = await open(new CrashableFileSystem(), new MemoryManifest(), () => now);
    const told: unknown[] = [];
    const tell = (answer: unknown): void => void told.push(answer);
    store.serve(place, toPrepare(1), tell, tell);
    store.serve(place, toAccept(2), tell, tell);
    now = new RingTopology({ ...topology.state, epoch: 2, keyspaces: [] });
    await setImmediate();
    await engine.batch([]);
    expect(told).toEqual(['UNKNOWN_KEYSPACE', 'UNKNOWN_KEYSPACE']);
    expect([...engine.scanMeta({ ...recordsIn({ mode: 'strong' }).rangeOf(place), tombstones: true })]).toEqual([]);
  });

  it('refuses a request whose keyspace changed while it was queued', async () => {
    let now = topology;
    const { store, engine } = await open(new CrashableFileSystem(), new MemoryManifest(), () => now);
    const told: unknown[] = [];
    const tell = (answer: unknown): void => void told.push(answer);
    store.serve({ ...place, epoch: 1 }, toPrepare(1), tell, tell);
    store.serve({ ...place, epoch: 2 }, toAccept(2), tell, tell);
    const keyspaces = topology.state.keyspaces.map((keyspace) => ({ ...keyspace, since: 2 }));
    now = new RingTopology({ ...topology.state, epoch: 2, keyspaces });
    await setImmediate();
    await engine.batch([]);
    expect(told).toEqual(['EPOCH_TOO_OLD', { type: 'accept-reply', outcome: 'accepted' }]);
  });

  it('promises, accepts and refuses as the protocol says, and reports what it accepted', async () => {
    const { store, engine } = await open(new CrashableFileSystem(), new MemoryManifest());
    expect(store.query(place, 'value')).toEqual({ type: 'register-query-reply' });
    expect(await prepare(store, 3)).toEqual({ type: 'prepare-reply', outcome: 'promised' });
    expect(store.query(place, 'value')).toEqual({ type: 'register-query-reply', promised: ballot(3) });
    expect(await accept(store, 2)).toEqual({ type: 'accept-reply', outcome: 'outbid', promised: ballot(3) });
    expect(await accept(store, 3)).toEqual({ type: 'accept-reply', outcome: 'accepted' });
    expect(await prepare(store, 2)).toEqual({ type: 'prepare-reply', outcome: 'outbid', promised: ballot(3) });
    const promised = await prepare(store, 5);
    expect(promised).toMatchObject({ outcome: 'promised', accepted: { ballot: ballot(3) } });
    const kept = (promised as { accepted: { value: RegisterValue } }).accepted.value;
    expect(encodeRegisterValue(kept).toHex()).toBe(encodeRegisterValue(valued(3)).toHex());
    const version = { ms: 3, counter: 0, actor: '0'.repeat(32) };
    expect(store.query(place, 'ballot')).toEqual({
      type: 'register-query-reply',
      promised: ballot(5),
      accepted: { ballot: ballot(3), version },
    });
    await engine.close();
  });

  it('refuses a conditional accept without a base if a purge may have removed the record', async () => {
    const answers: unknown[] = [];
    for (const purgedUpToMs of [0, 5]) {
      const { store, engine, watermarks } = await open(new CrashableFileSystem(), new MemoryManifest());
      await new Promise((done) => watermarks.raise(place, { ms: purgedUpToMs, counter: 0 }, done));
      answers.push(await new Promise((done) => store.serve(place, { ...toAccept(9), base: {} }, done, refuse)));
      await engine.close();
    }
    expect(answers).toMatchObject([{ outcome: 'accepted' }, { outcome: 'outbid' }]);
  });

  it('puts accepted values into the hash tree, but not promises without a value', async () => {
    const { store, trees, engine, watermarks, deletions } = await open(new CrashableFileSystem(), new MemoryManifest());
    await trees.buildAll((piece) => piece());
    const query = { includes: () => true, limit: 10, after: undefined, through: undefined };
    const rootOf = (): string => trees.of(place)!.tree.hashesOf(0, [0]).toHex();
    const empty = rootOf();
    await prepare(store, 3);
    expect([rootOf(), (await trees.list(place, query)).entries]).toEqual([empty, []]);
    await accept(store, 3);
    const full = rootOf();
    expect(full).not.toBe(empty);
    await prepare(store, 9);
    expect(rootOf()).toBe(full);
    expect((await trees.list(place, query)).entries).toHaveLength(1);
    const again = treesOf(engine, watermarks, deletions);
    await again.buildAll((piece) => piece());
    expect(again.of(place)!.tree.hashesOf(0, [0]).toHex()).toBe(full);
    await engine.close();
  });

  it('marks a range for a purge only while the range has a promise without a value', async () => {
    const { store, trees, engine } = await open(new CrashableFileSystem(), new MemoryManifest());
    await trees.buildAll((piece) => piece());
    const toSweep = () => trees.toSave().flatMap(({ range, hasDeletions }) => (hasDeletions ? range.partition : []));
    await prepare(store, 2);
    await prepare(store, 3);
    expect(toSweep()).toEqual([place.partition]);
    await accept(store, 3);
    await prepare(store, 9);
    expect(toSweep()).toEqual([]);
    await engine.close();
  });

  it('reads the long record format of release 0.1.0, which has the same hash', async () => {
    const now = await open(new CrashableFileSystem(), new MemoryManifest());
    await accept(now.store, 3);
    await prepare(now.store, 5);
    const key = recordsIn({ mode: 'strong' }).storageKey(place, place.key);
    const { meta } = now.engine.getEntrySync(key)!;
    const long = {
      meta: Buffer.from(
        '010400000000000300000000000000000000000000000000000001000000000000000500017001000000000000000300017000',
        'hex',
      ),
      value: Buffer.from(
        '00220101000000000003000000000000000000000000000000000000000000000001000000000000000000000103',
        'hex',
      ),
    };
    expect(long.meta).not.toEqual(meta);
    const before = await open(new CrashableFileSystem(), new MemoryManifest());
    await before.engine.put(key, long.value, { meta: long.meta });
    const rootOf = async ({ trees }: Opened): Promise<string> => {
      await trees.buildAll((piece) => piece());
      return trees.of(place)!.tree.hashesOf(0, [0]).toHex();
    };
    expect(await rootOf(before)).toBe(await rootOf(now));
    for (const want of ['ballot', 'value'] as const) {
      expect(before.store.query(place, want)).toEqual(now.store.query(place, want));
    }
    for (const { store, engine } of [now, before]) {
      expect(await accept(store, 4)).toMatchObject({ outcome: 'outbid', promised: ballot(5) });
      expect(await prepare(store, 6)).toMatchObject({ outcome: 'promised', accepted: { ballot: ballot(3) } });
      expect(await accept(store, 6)).toMatchObject({ outcome: 'accepted' });
      expect(store.query(place, 'ballot').accepted?.ballot).toEqual(ballot(6));
      await engine.close();
    }
    expect(await rootOf(before)).toBe(await rootOf(now));
  });

  it('marks a range for a purge only once the deletion is durable, so a running purge cannot miss it', async () => {
    const { store, engine, deletions } = await open(new CrashableFileSystem(), new MemoryManifest());
    await prepare(store, 1);
    const accepted = accept(store, 1, deletedAt(5));
    for (let turn = 0; deletions.ranges.length === 0 && turn < 10; turn += 1) await Promise.resolve();
    deletions.forget(place);
    await accepted;
    expect(deletions.ranges).toEqual([{ partition: place.partition, keyspaceId: place.keyspaceId }]);
    await engine.close();
  });

  it('uses the reserve of a full disk only for deletions, including the write that raises the ballot ceiling for them', async () => {
    const { store, engine } = await open(new CrashableFileSystem(), new MemoryManifest());
    const cover = vi.spyOn(BallotCeiling.prototype, 'cover');
    const apply = vi.spyOn(engine, 'apply');
    await prepare(store, 1);
    await accept(store, 1);
    await accept(store, 2, deletedAt(2));
    expect(cover.mock.calls.map(([, , , makesRoom]) => makesRoom)).toEqual([false, false, true]);
    expect(apply.mock.calls.map(([, { makesRoom }]) => makesRoom)).toEqual([false, false, true]);
    cover.mockRestore();
    await engine.close();
  });

  it.each([
    ['stored with the record', undefined],
    ['kept in memory', 1e6],
    ['sealed because the memory is full', 200],
  ])(
    'keeps its promises and accepts whenever the power fails, if promises are %s',
    { tags: 'thorough' },
    async (_, promiseBytes) => {
      const step = fc.record({ type: fc.constantFrom('prepare', 'accept'), counter: fc.integer({ min: 1, max: 12 }) });
      let answered = 0;
      await fc.assert(
        fc.property(fc.array(step, { minLength: 1, maxLength: 12 }), fc.nat({ max: 40 }), async (steps, turns) => {
          const disk = new CrashableFileSystem();
          const manifest = new MemoryManifest();
          const { store, engine } = await open(disk, manifest, undefined, promiseBytes);
          let [promised, accepted] = [0, 0];
          for (const { type, counter } of steps) {
            const take = ({ outcome }: { outcome: string }): void => {
              answered += 1;
              if (outcome === 'outbid') return;
              promised = Math.max(promised, counter);
              if (type === 'accept') accepted = Math.max(accepted, counter);
            };
            store.serve(place, type === 'prepare' ? toPrepare(counter) : toAccept(counter), take, refuse);
          }
          for (let turn = 0; turn < turns; turn += 1) await (turn % 4 === 3 ? setImmediate() : Promise.resolve());
          const kept = { promised, accepted };
          const survived = disk.afterPowerLoss(seededRandom(turns));
          // Reopens without promises in memory, like an earlier release, so the acceptor knows only its records and seals.
          const after = await open(survived, manifest);
          const found = after.store.query(place, 'ballot');
          expect(found.promised?.counter ?? 0).toBeGreaterThanOrEqual(kept.promised);
          expect(found.accepted?.ballot.counter ?? 0).toBeGreaterThanOrEqual(kept.accepted);
          // Lets the previous incarnation finish the requests that are still queued there.
          for (let turn = 0; turn < 40; turn += 1) await setImmediate();
          await Promise.all([after.engine.close(), engine.close()]);
        }),
        { numRuns: 60 },
      );
      expect(answered).toBeGreaterThan(60);
    },
  );
});

describe('a promise in memory', () => {
  const outbid = { outcome: 'outbid' };
  const early = { ms: 10, counter: 0 };
  const promiseFor = (store: AcceptorStore, key: number, counter: number) =>
    new Promise((resolve) => store.serve({ ...place, key: Uint8Array.of(key) }, toPrepare(counter), resolve, refuse));

  it('is enforced and reported to queries, although no record is stored', async () => {
    const { store, engine } = await openHolding();
    await prepare(store, 3);
    expect(engine.getMeta(registers.storageKey(place, place.key))).toBeUndefined();
    expect(store.query(place, 'ballot').promised).toEqual(ballot(3));
    for (const lower of [accept, prepare]) expect(await lower(store, 2)).toMatchObject({ promised: ballot(3) });
    await engine.close();
  });

  it('is not lowered by an earlier accept that becomes durable after the promise', async () => {
    const { store, engine } = await openHolding();
    await prepare(store, 3);
    await Promise.all([accept(store, 3), prepare(store, 5)]);
    expect(await accept(store, 4)).toMatchObject({ ...outbid, promised: ballot(5) });
    await engine.close();
  });

  it('omits the value from the reply only if the proposer already knows the accepted ballot', async () => {
    const { store, engine } = await openHolding();
    await accept(store, 3);
    const knowing = (counter: number, known: number) =>
      new Promise((resolve) => store.serve(place, { ...toPrepare(counter), known: ballot(known) }, resolve, refuse));
    expect(await knowing(4, 3)).toEqual({ type: 'prepare-reply', outcome: 'promised', hasKnown: true });
    expect(await knowing(5, 2)).toMatchObject({ outcome: 'promised', accepted: { ballot: ballot(3) } });
    expect(await knowing(4, 3)).toMatchObject(outbid);
    await engine.close();
  });

  it('survives the purge of its record', async () => {
    const opened = await openHolding();
    const { store, engine, watermarks } = opened;
    await accept(store, 3, deletedAt(3));
    await prepare(store, 1e6);
    await new Promise((done) => watermarks.raise(place, early, done));
    const parts = { ...opened, topology: () => topology, counters: createCounters(), failures: failuresOf(engine) };
    expect(await purgeRecord(parts, registers, place)).toBe(true);
    expect(await accept(store, 1e6 - 1, valued(20))).toMatchObject(outbid);
    await engine.close();
  });

  it('is replaced by a seal of its whole range when memory is full, while newer promises stay', async () => {
    const { store, engine, watermarks } = await openHolding(undefined, undefined, 2000);
    for (let key = 1; key <= 100; key += 1) await promiseFor(store, key, 10_000 * key);
    expect(watermarks.of(place).sealed.ms).toBeGreaterThan(0);
    expect([...engine.scanMeta({ ...registers.rangeOf(place), tombstones: true })]).toEqual([]);
    for (let key = 1; key <= 100; key += 1)
      expect(await promiseFor(store, key, 10_000 * key - 1)).toMatchObject(outbid);
    expect(await promiseFor(store, 100, 1e6)).toMatchObject({ outcome: 'promised' });
    await engine.close();
  });

  it.each<[string, (opened: Opened) => Promise<unknown>]>([
    ['nothing else happens', () => Promise.resolve()],
    ['a purge stores a lower seal', ({ watermarks }) => new Promise((done) => watermarks.raise(place, early, done))],
    ['healing stores the seals again', ({ engine, watermarks }) => engine.batch(watermarks.ownRecords())],
  ])('survives a power failure and a rollback to an earlier release, if before that %s', async (_, meanwhile) => {
    const [disk, manifest] = [new CrashableFileSystem(), new MemoryManifest()];
    const before = await openHolding(disk, manifest);
    await prepare(before.store, 1);
    await prepare(before.store, 1e9);
    await meanwhile(before);
    const { store, engine } = await open(disk.afterPowerLoss(seededRandom(1)), manifest);
    expect(await accept(store, 1e9 - 1, valued(20))).toMatchObject(outbid);
    expect(await prepare(store, 1e9 + 4096)).toMatchObject({ outcome: 'promised' });
    await Promise.all([before.engine.close(), engine.close()]);
  });

  it('shares one stored seal with later promises of its range, which then need no disk write', async () => {
    const { store, engine } = await openHolding();
    await promiseFor(store, 0, 2000);
    const { loggedBytes } = engine.stats();
    for (let key = 1; key <= 100; key += 1)
      expect(await promiseFor(store, key, 1000)).toMatchObject({ outcome: 'promised' });
    expect(engine.stats().loggedBytes).toBe(loggedBytes);
    await engine.close();
  });

  it('does not push the ballots far ahead of the clock, even after many quick restarts', async () => {
    const [disk, manifest] = [new CrashableFileSystem(), new MemoryManifest()];
    let sealedMs = 0;
    for (let start = 0; start < 10; start += 1) {
      const { store, engine, watermarks } = await openHolding(disk, manifest);
      const { sealed } = watermarks.of(place);
      sealedMs = sealed.ms;
      expect(await prepare(store, sealedBallot(sealed).counter + 1)).toMatchObject({ outcome: 'promised' });
      await engine.close();
    }
    expect(sealedMs).toBeLessThan(3100);
  });

  it('is stored with its record if the seal of its range cannot be stored', async () => {
    const { store, engine } = await openHolding();
    await accept(store, 1);
    vi.spyOn(engine, 'put').mockRejectedValue(new StorageError('DISK_FULL', 'no room'));
    expect(await prepare(store, 3)).toMatchObject({ outcome: 'promised', accepted: { ballot: ballot(1) } });
    const stored = engine.getMeta(registers.storageKey(place, place.key))!;
    expect(decodeRegisterMeta(stored.meta).promised).toEqual(ballot(3));
    expect(store.query(place, 'value').accepted?.value?.value).toEqual(valued(1).value);
    await engine.close();
  });
});
