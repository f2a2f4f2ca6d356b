// @module-tag thorough
import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { CrashableFileSystem, seededRandom } from '../../contract/index.ts';
import { ManualClock } from '../../testing/manual-clock.ts';
import { soak } from '../../testing/soak.ts';
import { openOn } from '../../testing/store.ts';
import { withUndividedRuns } from '../../testing/undivided-runs.ts';
import { wrapFileSystem } from '../../testing/wrapped-file-system.ts';
import { type BatchOperation, type FileSystem, type StorageEngine, StorageError } from '../index.ts';
import { DROPPED_FILE } from '../io/file-names.ts';

const OPTIONS = { memtableBytes: 256 * 1024, separateBytes: 4096, scaling: 8 };
const PARTITIONS = 23;
const KEYSPACES = 7;
const MB = 1e6;

const keyOf = (n: number): Uint8Array => Uint8Array.of(n % PARTITIONS, n % KEYSPACES, n >>> 8, n);
const isDropped = (n: number): boolean => n % KEYSPACES === 0;

/** A store on a disk that has limited space for runs and value files. */
class Scene {
  readonly disk = new CrashableFileSystem();
  readonly clock = new ManualClock();
  engine!: StorageEngine;
  neededBytes = 0;
  #capacity = 1e12;
  readonly #sizes = new Map<string, number>();

  get bytes(): number {
    return [...this.#sizes.values()].reduce((sum, size) => sum + size, 0);
  }

  async open(): Promise<void> {
    this.engine = await openOn(this.disk, OPTIONS, {
      clock: this.clock,
      freeBytes: () => this.#capacity - this.bytes,
      neededBytes: () => this.neededBytes,
      wrapFileSystem: () => this.#limited(),
    });
  }

  /** Puts a value of this size for each key. 0 skips the key. */
  async put(keys: number, sizeOf: (n: number) => number): Promise<void> {
    for (let first = 0; first < keys; first += 20) {
      const numbers = Array.from({ length: 20 }, (_, i) => first + i).filter((n) => sizeOf(n) > 0);
      const puts = numbers.map((n) => this.engine.put(keyOf(n), new Uint8Array(sizeOf(n))));
      await this.clock.until(Promise.all(puts));
      await this.engine.settled();
    }
    await this.engine.flush();
  }

  drop(): Promise<void> {
    const rangeOf = (_: unknown, partition: number): BatchOperation => {
      return { type: 'delete-range', from: Uint8Array.of(partition, 0), to: Uint8Array.of(partition, 1) };
    };
    return this.engine.batch(Array.from({ length: PARTITIONS }, rangeOf));
  }

  leaveFree(bytes: number): void {
    this.#capacity = this.bytes + bytes;
  }

  async pass(seconds: number): Promise<void> {
    for (let step = 0; step < 20 * seconds; step++) {
      this.clock.advance(50);
      await turn();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.clock.until(this.engine.close());
  }

  #limited(): FileSystem {
    const remove = (path: string): Promise<void> => {
      this.#sizes.delete(path);
      return this.disk.remove(path);
    };
    const grow = (path: string, chunks: readonly Uint8Array[]): void => {
      const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
      if (this.bytes + length > this.#capacity) throw new StorageError('DISK_FULL', path);
      this.#sizes.set(path, (this.#sizes.get(path) ?? 0) + length);
    };
    return wrapFileSystem(
      this.disk,
      (file) => ({
        write: async (position, chunks) => {
          if (/\.(run|values)$/.test(file.path)) grow(file.path, chunks);
          await file.write(position, chunks);
        },
      }),
      { remove },
    );
  }
}

async function filled(keys: number, sizeOf: (n: number) => number): Promise<Scene> {
  const scene = new Scene();
  await scene.open();
  await scene.put(keys, sizeOf);
  await scene.engine.compact();
  return scene;
}

function valueBytesOf(engine: StorageEngine): number {
  return [...engine.scan()].reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

/** Each mix of value sizes makes a store of about 8.4 MB, of which the dropped keyspace takes 1.2 MB. */
const MIXES: [name: string, keys: number, sizeOf: (n: number) => number][] = [
  ['large values', 840, () => 10_000],
  ['small values', 2800, () => 3000],
  ['small values among large ones', 2100, (n) => (isDropped(n) ? 4000 : n % 2 === 0 ? 8000 : 0)],
  ['a few huge values among small ones', 2800, (n) => (isDropped(n) ? (n % 700 === 0 ? 300_000 : 0) : 3000)],
];

describe('the disk space of a dropped keyspace, a seventh of the store', () => {
  describe.each([
    ['with ample space', 1e12],
    ['on a full disk', 0.6 * MB],
  ])('%s', (_disk, freeBytes) => {
    it.each(MIXES)('is reclaimed: %s', async (_name, keys, sizeOf) => {
      await using scene = await filled(keys, sizeOf);
      scene.leaveFree(freeBytes);
      await scene.drop();
      await scene.pass(20);
      expect(valueBytesOf(scene.engine)).toBe(7.2 * MB);
      expect(scene.bytes).toBeLessThan(1.05 * 7.2 * MB);
      expect(scene.engine.stats().compactionFailure).toBeUndefined();
    });
  });

  it('is reclaimed after a restart that follows the removal of its keys', async () => {
    await using scene = await filled(840, () => 10_000);
    await scene.drop();
    await scene.engine.compactRange(new Uint8Array(0), undefined);
    await scene.engine.close();
    expect(scene.bytes).toBeGreaterThan(8.4 * MB);
    await scene.open();
    await scene.pass(20);
    expect(scene.bytes).toBeLessThan(1.05 * 7.2 * MB);
    expect(await scene.disk.exists(DROPPED_FILE)).toBe(false);
  });

  it('is reclaimed in a store that is never idle', async () => {
    await using scene = await filled(840, () => 10_000);
    await scene.drop();
    for (let second = 0; second < 45; second++) {
      await scene.engine.put(keyOf(1), new Uint8Array(1));
      await scene.engine.flush();
      await scene.pass(1);
    }
    expect(scene.bytes).toBeLessThan(1.05 * 7.2 * MB);
  });

  it('is reclaimed only after a checkpoint is removed, so that copies do not fill the disk', async () => {
    await using scene = await filled(840, () => 10_000);
    const { path } = await scene.clock.until(scene.engine.checkpoint('copy'));
    const { compactedBytes } = scene.engine.stats();
    scene.leaveFree(MB);
    await scene.drop();
    await scene.pass(20);
    await scene.engine.settled();
    expect(scene.engine.stats().compactedBytes - compactedBytes).toBeLessThan(0.3 * MB);
    for (const name of await scene.disk.list(path)) await scene.disk.remove(`${path}/${name}`);
    await scene.pass(20);
    expect(scene.bytes).toBeLessThan(1.05 * 7.2 * MB);
  });
});

describe('the garbage of a few overwrites', () => {
  it.each(MIXES.slice(0, 2))('is reclaimed only when disk space is short: %s', async (_name, keys, sizeOf) => {
    await using scene = await filled(keys, sizeOf);
    await scene.put(keys, (n) => (n % 10 === 0 ? sizeOf(n) : 0));
    await scene.pass(60);
    expect(scene.bytes).toBeGreaterThan(1.1 * 8.4 * MB);
    // Value files are collected only while space is short. Small values need room for the output of a compaction.
    scene.leaveFree(sizeOf(0) === 10_000 ? 0.6 * MB : MB);
    await scene.pass(20);
    expect(scene.bytes).toBeLessThan(1.04 * 8.4 * MB);
  });

  it.each(MIXES.slice(0, 2))(
    'is not compacted while the disk has room, but is reclaimed once the application needs the space: %s',
    async (_name, keys, sizeOf) => {
      await using scene = await filled(keys, sizeOf);
      scene.leaveFree(4 * MB);
      const { compactedBytes } = scene.engine.stats();
      await scene.put(keys, (n) => (n % 25 === 0 ? sizeOf(n) : 0));
      await scene.pass(20);
      expect(scene.engine.stats().compactedBytes - compactedBytes).toBeLessThan(MB);
      const { bytes } = scene;
      scene.neededBytes = 4 * MB;
      await scene.put(keys, (n) => (n % 25 === 1 ? sizeOf(n) : 0));
      await scene.pass(20);
      expect(scene.bytes).toBeLessThan(bytes);
    },
  );
});

describe('a few large values among many small ones on a full disk', () => {
  const KEYS = 6000;
  const TTL_MS = 3_600_000;
  const large = (every: number): number[] => Array.from({ length: KEYS / every }, (_, i) => i * every + 7);
  const SIZES: [name: string, every: number, largeBytes: number, smallBytes: number][] = [
    ['in value files', 600, 300_000, 20],
    ['a seventh of the store', 1000, 250_000, 1500],
    ['in the runs', 10, 3500, 20],
  ];

  describe.each(SIZES)('%s', (_name, every, largeBytes, smallBytes) => {
    const numbers = large(every);
    const largeTotal = numbers.length * largeBytes;
    const sizeOf = (n: number): number => (n % every === 7 ? largeBytes : smallBytes);
    const each = (scene: Scene, write: (key: Uint8Array) => Promise<unknown>): Promise<unknown> =>
      scene.clock.until(Promise.all(numbers.map((n) => write(keyOf(n)))));

    async function expectFreed(scene: Scene, act: () => unknown): Promise<void> {
      scene.leaveFree(0.6 * MB);
      const { bytes } = scene;
      await act();
      await scene.pass(20);
      expect(bytes - scene.bytes).toBeGreaterThan(largeTotal / 2);
      expect(valueBytesOf(scene.engine)).toBe((KEYS - numbers.length) * smallBytes);
    }

    it('their space is reclaimed when they are deleted', async () => {
      await using scene = await filled(KEYS, sizeOf);
      await expectFreed(scene, () => each(scene, (key) => scene.engine.delete(key)));
    });

    it('their space is reclaimed when they are replaced with empty values, among many other writes', async () => {
      await using scene = await filled(KEYS, sizeOf);
      await expectFreed(scene, async () => {
        const others = Array.from({ length: 2000 }, (_, n) => Uint8Array.of(n % PARTITIONS, 0, 255, n >>> 8, n));
        await scene.engine.batch(others.map((key) => ({ type: 'put', key, value: new Uint8Array(0) })));
        await each(scene, (key) => scene.engine.put(key, new Uint8Array(0)));
      });
    });

    it('their space is reclaimed when they expire long after the earliest deadline of the store', async () => {
      await using scene = await filled(KEYS, (n) => (n % every === 7 ? 0 : smallBytes));
      const now = scene.clock.now();
      await each(scene, (key) => scene.engine.put(key, new Uint8Array(largeBytes), { deadline: now + TTL_MS }));
      await scene.engine.put(Uint8Array.of(255), Uint8Array.of(1), { deadline: now + 60_000 });
      await scene.engine.flush();
      await scene.engine.compact();
      scene.clock.advance(TTL_MS - 20_000);
      await scene.pass(15);
      await expectFreed(scene, () => scene.pass(5));
    });
  });
});

describe('one large run of an earlier release', { timeout: soak.timeout }, () => {
  /** Lets time pass, and checks that a power loss meanwhile changes no contents. */
  async function passWithPowerLosses(scene: Scene, every: number): Promise<void> {
    const random = seededRandom(1);
    const expected = valueBytesOf(scene.engine);
    const images: CrashableFileSystem[] = [];
    let syncs = 0;
    scene.disk.observe(({ operation }) => {
      const isPoint = operation === 'sync' || operation === 'remove';
      if (isPoint && syncs++ % (soak.on ? 1 : every) === 0) images.push(scene.disk.afterPowerLoss(random));
      return undefined;
    });
    await scene.pass(20);
    scene.disk.observe(undefined);
    for (const image of images) {
      await using reopened = await openOn(image, OPTIONS);
      expect(valueBytesOf(reopened)).toBe(expected);
    }
  }

  it('is split into fragments while the disk has room, so that it can still be compacted once the disk is full', async () => {
    await using scene = await withUndividedRuns(() => filled(2800, (n) => (n % 2 === 0 ? 1000 : 5000)));
    expect(scene.engine.stats().runFiles).toBe(1);
    await passWithPowerLosses(scene, 6);
    scene.leaveFree(0.6 * MB);
    await scene.drop();
    await passWithPowerLosses(scene, 101);
    expect(scene.bytes).toBeLessThan(1.05 * 7.2 * MB);
  });

  it('frees the value files of a dropped keyspace, even if the disk has no space to rewrite the run', async () => {
    await using scene = await withUndividedRuns(() => filled(1400, (n) => (isDropped(n) ? 6000 : 3000)));
    scene.leaveFree(0.3 * MB);
    await scene.drop();
    await passWithPowerLosses(scene, 4);
    expect(scene.engine.stats().valueBytes).toBe(0);
    expect((await scene.engine.verify({ bytesPerSecond: 0 })).damage).toEqual([]);
    scene.leaveFree(1e12);
    await scene.engine.compact();
    expect(valueBytesOf(scene.engine)).toBe(3.6 * MB);
  });
});
