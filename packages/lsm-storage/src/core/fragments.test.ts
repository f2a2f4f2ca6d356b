/** Tests runs that consist of several files, and the compactions that write them step by step. */

import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { CrashableFileSystem, type Random, seededRandom } from '../contract/index.ts';
import { carryOut } from '../testing/carry-out.ts';
import { corruptInPlace, filesOf, repairOn } from '../testing/filled-store.ts';
import { soak } from '../testing/soak.ts';
import { bytes, codeOf, contentsOf, openOn, type StoreOverrides, text, valueAt } from '../testing/store.ts';
import { withUndividedRuns } from '../testing/undivided-runs.ts';
import { coversKey } from './entries/key-ranges.ts';
import { type BatchOperation, inlineJobs, type Jobs, type StorageEngine, StorageError } from './index.ts';

const OPTIONS = { memtableBytes: 2048, blockBytes: 256, separateBytes: 150, slowdownRuns: 1000 };
const KEYS = 300;
const VERSION_AT = 6;

const keyOf = (n: number): Uint8Array => bytes(`key${1000 + Math.floor(n)}`);

interface Scene {
  readonly disk: CrashableFileSystem;
  readonly engine: StorageEngine;
  readonly contents: Map<string, string>;
  readonly random: Random;
}

/** Writes and flushes a random batch. Some batches use only a part of the keys, so that the runs differ in their bounds. */
async function writeBatch({ engine, contents, random }: Scene): Promise<void> {
  const width = random() < 0.5 ? KEYS : KEYS / 6;
  const start = random() * (KEYS - width);
  const batch = Array.from({ length: 30 }, (): BatchOperation => {
    const n = start + random() * width;
    const chance = random();
    if (chance < 0.015) return { type: 'delete-range', from: keyOf(n), to: keyOf(n + 1 + 40 * random()) };
    if (chance < 0.15) return { type: 'delete', key: keyOf(n) };
    return { type: 'put', key: keyOf(n), value: bytes(`${random()}`.repeat(chance < 0.3 ? 10 : 3)) };
  });
  for (const write of batch) carryOut(write, contents);
  await engine.batch(batch);
  await engine.flush();
}

async function filled(seed: number, batches: number, overrides: StoreOverrides = {}): Promise<Scene> {
  const disk = new CrashableFileSystem();
  const engine = await openOn(disk, OPTIONS, overrides);
  const scene = { disk, engine, contents: new Map<string, string>(), random: seededRandom(seed) };
  for (let i = 0; i < batches; i++) await writeBatch(scene);
  await engine.settled();
  return scene;
}

function beforeEachStep(work: () => unknown): Jobs {
  return {
    ...inlineJobs,
    run: async (job, _control, here) => {
      if (job.kind === 'compaction') await work();
      return here();
    },
  };
}

function expectReads({ engine, contents, random }: Scene): void {
  const sorted = [...contents.keys()].sort();
  const start = keyOf(random() * KEYS);
  const upwards = [...engine.scan({ gt: start })].map(({ key }) => text(key));
  const downwards = [...engine.scan({ lte: start, reverse: true })].map(({ key }) => text(key));
  expect([...downwards.reverse(), ...upwards]).toEqual(sorted);
  const keys = Array.from({ length: KEYS }, (_, n) => text(keyOf(n)));
  expect(keys.filter((key) => valueAt(engine, key) !== contents.get(key))).toEqual([]);
}

async function repairedContents(disk: CrashableFileSystem): Promise<Record<string, string>> {
  await repairOn(disk);
  await using engine = await openOn(disk, OPTIONS);
  return Object.fromEntries(contentsOf(engine));
}

/** Deletes all keys, and writes others until neither the runs nor the log have the tombstone. */
async function replaceAll(scene: Scene): Promise<void> {
  await scene.engine.deleteRange(keyOf(0), undefined);
  await scene.engine.compact();
  scene.contents.clear();
  for (let i = 0; i < 2; i++) await writeBatch(scene);
}

async function versionsOn(disk: CrashableFileSystem): Promise<Set<number | undefined>> {
  return new Set((await filesOf(disk, '.run')).map((name) => disk.contents(name)[VERSION_AT]));
}

describe('a compaction in steps', { timeout: soak.timeout }, () => {
  it('may end after any step: reads, later compactions and a repair find the same contents', {
    tags: 'thorough',
  }, async () => {
    for (let seed = 1; seed <= soak.times(10, 1); seed++) {
      const chance = seededRandom(-seed);
      let interruptions = 0;
      const jobs = beforeEachStep(() => {
        if (chance() > 0.25) return;
        interruptions++;
        throw new StorageError('IO_ERROR', 'interrupted');
      });
      // With too little space, the planner chooses other runs than those of the interrupted merge.
      const scene = await filled(seed, 0, { jobs, freeBytes: () => (chance() < 0.5 ? 3000 : 1e9) });
      for (let round = 1; round <= (soak.on ? 60 : 35); round++) {
        await writeBatch(scene);
        const code = await codeOf(() => (round % 7 === 0 ? scene.engine.compact() : scene.engine.settled()));
        expect([undefined, 'IO_ERROR']).toContain(code);
        expectReads(scene);
        if (round % 5 === 0)
          expect(await repairedContents(scene.disk.clone())).toEqual(Object.fromEntries(scene.contents));
      }
      expect(interruptions).toBeGreaterThan(5);
      await scene.engine.close();
    }
  });

  it.each([
    ['fragments', true],
    ['the undivided runs of an earlier release', false],
  ])(
    'loses nothing at a power loss while it merges and relocates %s',
    { tags: 'thorough' },
    async (_name, hasFragments) => {
      const fill = async (): Promise<Scene> => {
        const scene = await filled(2, 23);
        await writeBatch(scene);
        return scene;
      };
      const { disk, engine, contents, random } = await (hasFragments ? fill() : withUndividedRuns(fill));
      const images: CrashableFileSystem[] = [];
      disk.observe(({ operation }) => {
        if (operation !== 'read' && (soak.on || random() < 0.06)) images.push(disk.afterPowerLoss(random));
        return undefined;
      });
      await engine.compact();
      expect(engine.stats().runFiles).toBeGreaterThan(5);
      await engine.close();
      for (const image of images) {
        expect(await repairedContents(image.clone())).toEqual(Object.fromEntries(contents));
        await using reopened = await openOn(image, OPTIONS);
        expectReads({ disk: image, engine: reopened, contents, random });
        await reopened.compact();
        expectReads({ disk: image, engine: reopened, contents, random });
        expect((await filesOf(image, '.run')).length).toBe(reopened.stats().runFiles);
      }
    },
  );

  it('lets newer runs merge between its steps', async () => {
    let onStep = (): unknown => undefined;
    const scene = await filled(3, 10, { jobs: beforeEachStep(() => onStep()) });
    await scene.engine.compact();
    await writeBatch(scene);
    const reasons: unknown[] = [];
    onStep = async () => {
      reasons.push(scene.engine.stats().compactionUnderWay?.reason);
      for (let i = 0; i < 4 && reasons.length === 1; i++) await writeBatch(scene);
    };
    await scene.engine.compactRange(keyOf(0), undefined);
    expect(reasons.join()).toMatch(/^manual,(tier,)+manual/);
    expectReads(scene);
    await scene.engine.close();
  });

  it('delays a deletion on a full disk only until a step has freed space', async () => {
    let onStep = (): unknown => undefined;
    let isFull = false;
    const scene = await filled(3, 10, { jobs: beforeEachStep(() => onStep()) });
    scene.disk.observe(({ operation, path }) => {
      if (isFull && operation === 'write') throw new StorageError('DISK_FULL', path);
      return undefined;
    });
    await scene.engine.compact();
    await writeBatch(scene);
    const events: string[] = [];
    let deletion: Promise<unknown> | undefined;
    onStep = async () => {
      isFull = deletion === undefined;
      deletion ??= scene.engine.delete(keyOf(0)).then(() => events.push('deleted'));
      await turn();
      isFull = false;
      events.push('step');
    };
    await scene.engine.compactRange(keyOf(0), undefined);
    await deletion;
    expect(events.slice(0, 3)).toEqual(['step', 'deleted', 'step']);
    await scene.engine.close();
  });
});

describe('a repair while a reader keeps obsolete files', { timeout: soak.timeout }, () => {
  it.each([
    ['fragments', true],
    ['undivided runs', false],
  ])('restores no deleted key after all %s were deleted', async (_name, hasFragments) => {
    const replace = async () => {
      const scene = await filled(7, 10);
      const snapshot = scene.engine.snapshot();
      await replaceAll(scene);
      return { ...scene, snapshot };
    };
    const { disk, engine, contents, random, snapshot } = await (hasFragments ? replace() : withUndividedRuns(replace));
    const crashed = disk.afterPowerLoss(random);
    expect(await repairedContents(crashed)).toEqual(Object.fromEntries(contents));
    snapshot.release();
    await engine.settled();
    for (const each of [disk, crashed]) expect(await filesOf(each, '.obsolete')).toEqual([]);
    await engine.close();
  });

  it('restores no deleted key if the disk was at first too full for the `.obsolete` markers', async () => {
    const scene = await filled(7, 10);
    const { disk, engine, contents } = scene;
    const snapshot = engine.snapshot();
    disk.observe(({ operation, path }) => {
      if (operation === 'create' && path.endsWith('.obsolete')) throw new StorageError('DISK_FULL', path);
      return undefined;
    });
    await replaceAll(scene);
    disk.observe(undefined);
    await writeBatch(scene);
    await engine.settled();
    expect(await repairedContents(disk.clone())).toEqual(Object.fromEntries(contents));
    snapshot.release();
    await engine.close();
  });

  it('finds the same contents after many compactions', { tags: 'thorough' }, async () => {
    for (let seed = 1; seed <= soak.times(20, 2); seed++) {
      const scene = await filled(seed, 10);
      const snapshot = scene.engine.snapshot();
      for (let round = 1; round <= 12; round++) {
        const start = scene.random() * KEYS;
        const drop: BatchOperation = { type: 'delete-range', from: keyOf(start), to: keyOf(start + KEYS / 3) };
        carryOut(drop, scene.contents);
        await scene.engine.batch([drop]);
        await writeBatch(scene);
        await (round % 3 === 0 ? scene.engine.compact() : scene.engine.settled());
        expect(await repairedContents(scene.disk.clone())).toEqual(Object.fromEntries(scene.contents));
      }
      snapshot.release();
      await scene.engine.close();
    }
  });
});

describe('a repair after the removal of a run failed', () => {
  it('restores no deleted key', async () => {
    const scene = await filled(7, 10);
    const { disk, engine, contents } = scene;
    const stuck = await filesOf(disk, '.run');
    disk.observe(({ operation, path }) => {
      if (operation === 'remove' && stuck.includes(path)) throw new StorageError('IO_ERROR', path);
      return undefined;
    });
    await replaceAll(scene);
    expect(await filesOf(disk, '.run')).toEqual(expect.arrayContaining(stuck));
    expect(await repairedContents(disk.clone())).toEqual(Object.fromEntries(contents));
    await engine.close();
  });
});

describe('fragments', () => {
  it('replace the undivided runs of an earlier release in the next merge', async () => {
    const scene = await withUndividedRuns(() => filled(4, 10));
    expect(await versionsOn(scene.disk)).toEqual(new Set([2]));
    await writeBatch(scene);
    await scene.engine.compact();
    expectReads(scene);
    expect(await versionsOn(scene.disk)).toEqual(new Set([3]));
    await scene.engine.close();
  });

  it.each([
    ['first', 0, 150],
    ['middle', 70, 230],
    ['last', 150, KEYS],
  ])(
    'keep the %s keys deleted in a repair that finds obsolete files',
    { tags: 'thorough' },
    async (_name, from, to) => {
      const dropRange: BatchOperation[] = [{ type: 'delete-range', from: keyOf(from), to: keyOf(to) }];
      const deleteEach = Array.from(
        { length: to - from },
        (_, n): BatchOperation => ({ type: 'delete', key: keyOf(from + n) }),
      );
      for (const batch of [dropRange, deleteEach]) {
        const { disk, engine, contents } = await filled(7, 15);
        await engine.compact();
        // The snapshot keeps the old files on disk, but not the tombstones.
        const snapshot = engine.snapshot();
        for (const write of batch) carryOut(write, contents);
        await engine.batch(batch);
        await engine.compact();
        expect(await repairedContents(disk.clone())).toEqual(Object.fromEntries(contents));
        snapshot.release();
        await engine.close();
      }
    },
  );

  it('are all removed when every key is deleted', async () => {
    const { disk, engine } = await filled(7, 10);
    await engine.batch(Array.from({ length: KEYS }, (_, n) => ({ type: 'delete', key: keyOf(n) })));
    await engine.compact();
    expect(await filesOf(disk, '.run')).toEqual([]);
    await engine.close();
  });

  it('are all included in a checkpoint', async () => {
    const { disk, engine } = await filled(5, 10);
    const { path } = await engine.checkpoint('copy');
    expect((await filesOf(disk, '.run', path)).length).toBe(engine.stats().runFiles);
    expect(engine.stats().runFiles).toBeGreaterThan(engine.stats().runs);
    await engine.close();
  });

  it('are scrubbed, and a corrupt one is cut out without a rewrite of the others', async () => {
    const scene = await filled(6, 10);
    const { disk, engine, contents } = scene;
    await engine.compact();
    const files = await filesOf(disk, '.run');
    const [corrupt = ''] = files.splice(2, 1);
    await corruptInPlace(disk, corrupt, 50);
    let step = await engine.scrub.step();
    while (step.next !== undefined && step.damage.length === 0) step = await engine.scrub.step(step.next);
    expect(step.damage.map(({ file }) => file)).toEqual([corrupt]);
    const loss = await engine.lossOf(corrupt);
    await engine.cutOut(loss);
    for (const key of contents.keys()) if (coversKey(loss.ranges, bytes(key))) contents.delete(key);
    expectReads(scene);
    expect(await filesOf(disk, '.run')).toEqual(expect.arrayContaining(files));
    expect((await engine.verify()).damage).toEqual([]);
    await engine.close();
  });
});
