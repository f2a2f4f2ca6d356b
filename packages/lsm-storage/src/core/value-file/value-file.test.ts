import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { CrashableFileSystem, seededRandom } from '../../contract/index.ts';
import { ZstdCodec } from '../../node/zstd-codec.ts';
import { codeOf } from '../../testing/store.ts';
import { BlockWindow, BlockWindows } from '../block-file/block-window.ts';
import { BlockCache } from '../cache/block-cache.ts';
import { PackedValue, type ValuePointer } from '../entries/versioned-entry.ts';
import { valueFileName } from '../io/file-names.ts';
import { unqueued } from '../io/read-queue.ts';
import { type Codec, noCodec } from '../ports/codec.ts';
import type { ValueFileDescription } from '../ports/manifest.ts';
import { ValueFileWriter } from './value-file-writer.ts';
import { describeValueFile, ValueFile } from './value-file.ts';

interface Written {
  readonly disk: CrashableFileSystem;
  readonly pointers: ValuePointer[];
  readonly description: ValueFileDescription;
}

async function write(values: readonly Uint8Array[], codec: Codec = noCodec): Promise<Written> {
  const disk = new CrashableFileSystem();
  const writer = new ValueFileWriter(disk, codec, 7);
  const pointers = values.map((value) => writer.append(value));
  return { disk, pointers, description: (await writer.finish())! };
}

const zeros = (length: number): Uint8Array => new Uint8Array(length);

describe('value file', () => {
  it('skips compression for most values of a random series, but still compresses text and half-empty values', async () => {
    const random = seededRandom(1);
    const noise = (length: number): Uint8Array => zeros(length).map(() => 256 * random());
    const series = Array.from({ length: 66 }, () => noise(1000));
    const text = new TextEncoder().encode('The quick brown fox jumps over the lazy dog. '.repeat(22));
    const repeated = new Uint8Array(Buffer.alloc(1000, noise(499)));
    const codec = new ZstdCodec();
    const compress = vi.spyOn(codec, 'compress');
    await write(series, codec);
    expect(compress).toHaveBeenCalledTimes(2);
    const { pointers } = await write([noise(1000), text, repeated, noise(1000), noise(1000).fill(0, 600)], codec);
    expect(pointers.map(({ storedLength }) => storedLength < 800)).toEqual([false, true, true, false, true]);
  });

  it.each([
    ['none', noCodec],
    ['zstd', new ZstdCodec()],
  ])('round-trips its values with the codec %s', async (_, codec) => {
    const values = fc.array(fc.uint8Array({ maxLength: 2000, size: 'max' }), { minLength: 1, maxLength: 10 });
    await fc.assert(
      fc.property(values, async (list) => {
        const { disk, pointers, description } = await write([...list, zeros(3000)], codec);
        const file = await ValueFile.open({ fileSystem: disk, codec, cache: new BlockCache(1 << 20) }, description);
        const window = new BlockWindow();
        for (const [i, value] of [...list, zeros(3000)].entries()) {
          const pointer = pointers[i]!;
          const found = [
            file.readForScan(pointer, window),
            file.read(pointer, 'disk'),
            ...(await file.loadForScan([pointer], unqueued)),
          ];
          for (const each of found) expect(Buffer.compare(each, value)).toBe(0);
        }
        await file.verify();
        expect(await describeValueFile(disk, 7)).toEqual(description);
      }),
      { numRuns: 40 },
    );
  });

  it.each([
    ['plain', noCodec],
    ['compressed', new ZstdCodec()],
  ])('gives each reader its own memory, even for %s values that are not cached', async (_, codec) => {
    const lengths = [0, 1, 16_368, 16_369, 16_384, 16_385, 65_520, 65_521, 100];
    const values = lengths.map((length, i) => zeros(length).fill(i + 1));
    const { disk, pointers, description } = await write(values, codec);
    const file = await ValueFile.open({ fileSystem: disk, codec, cache: new BlockCache(0) }, description);
    const found = pointers.map((pointer) => [file.read(pointer, 'disk'), file.readForScan(pointer, new BlockWindow())]);
    for (const [i, value] of values.entries()) {
      for (const each of found[i]!) expect(Buffer.compare(each, value), `value ${i}`).toBe(0);
    }
  });

  it('stores a value compressed only if that saves an eighth', async () => {
    const random = seededRandom(1);
    const noise = Uint8Array.from({ length: 1000 }, () => 256 * random());
    const { pointers } = await write([noise, zeros(1000)], new ZstdCodec());
    expect(pointers[0]).toEqual({ file: 7, position: 24, storedLength: 1000, rawLength: 1000 });
    expect(pointers[1]!.storedLength).toBeLessThan(100);
  });

  it('is not created without values', async () => {
    const disk = new CrashableFileSystem();
    expect(await new ValueFileWriter(disk, noCodec, 7).finish()).toBeUndefined();
    expect(await disk.list('')).toEqual([]);
  });

  it('is read once per value, off the calling thread if the caller gives a reader', async () => {
    const { disk, pointers, description } = await write([zeros(500)]);
    const file = await ValueFile.open(
      { fileSystem: disk, codec: noCodec, cache: new BlockCache(1 << 20) },
      description,
    );
    const pointer = pointers[0]!;
    let reads = 0;
    disk.observe(({ operation }) => void (operation === 'read' && reads++));
    const loading = file.read(pointer, unqueued);
    expect(loading).toBeInstanceOf(Promise);
    expect(await loading).toEqual(zeros(500));
    for (const from of [unqueued, 'disk'] as const) expect(file.read(pointer, from)).toEqual(zeros(500));
    expect(file.peek(pointer)).toEqual(zeros(500));
    expect(reads).toBe(1);
  });

  it.each([
    ['once, if half of the cache is empty', 1 << 20, 1],
    ['at every read, if the cache has less room', 40_000, 3],
  ])('is decompressed %s', async (_, capacity, times) => {
    const zstd = new ZstdCodec();
    let decompressed = 0;
    const counting: Codec = {
      ...noCodec,
      id: zstd.id,
      decompress: (bytes, into) => {
        decompressed++;
        return zstd.decompress(bytes, into);
      },
    };
    const value = zeros(30_000).fill(7);
    const { disk, pointers, description } = await write([value], zstd);
    const file = await ValueFile.open(
      { fileSystem: disk, codec: counting, cache: new BlockCache(capacity) },
      description,
    );
    const found = [1, 2, 3].map(() => file.read(pointers[0]!, 'disk'));
    for (const each of found) expect(each).toEqual(value);
    found[0]!.fill(0);
    expect(file.peek(pointers[0]!)).toEqual(value);
    expect(decompressed - (times === 1 ? 0 : 1)).toBe(times);
  });

  it('leaves nothing in the cache after a scan, or once it is closed', async () => {
    const { disk, pointers, description } = await write([zeros(500)]);
    const cache = new BlockCache(1 << 20);
    const file = await ValueFile.open({ fileSystem: disk, codec: noCodec, cache }, description);
    file.readForScan(pointers[0]!, new BlockWindow());
    expect(cache.bytes).toBe(0);
    file.read(pointers[0]!, 'disk');
    expect(cache.bytes).toBeGreaterThan(500);
    await file.close();
    expect(cache.bytes).toBe(0);
  });

  it.each([
    ['forward', 1],
    ['in reverse', -1],
  ])('serves a scan %s with few reads, and stops reading ahead if most values are skipped', async (_, step) => {
    const values = Array.from({ length: 400 }, (_each, i) => zeros(1000 + (i % 50)).fill(i));
    values[201] = zeros(100_000).fill(5);
    const { disk, pointers, description } = await write(values);
    const file = await ValueFile.open({ fileSystem: disk, codec: noCodec, cache: new BlockCache(0) }, description);
    const bytesRead: number[] = [];
    disk.observe(({ operation, bytes = 0 }) => void (operation === 'read' && bytesRead.push(bytes)));
    const readsFor = (every: number): number => {
      const window = new BlockWindow();
      bytesRead.length = 0;
      for (let i = step > 0 ? 0 : 399; i >= 0 && i < 400; i += step * every) {
        expect(Buffer.compare(file.readForScan(pointers[i]!, window), values[i]!), `value ${i}`).toBe(0);
      }
      return bytesRead.length;
    };
    expect(readsFor(1)).toBeLessThan(30);
    expect(readsFor(2)).toBeLessThan(30);
    readsFor(50);
    expect(Math.max(...bytesRead.filter((bytes) => bytes < 100_000))).toBeLessThan(1100);
  });

  it('BlockWindows keeps read-ahead windows for a limited number of files', () => {
    const windows = new BlockWindows();
    const first = windows.on(0);
    expect(windows.on(0)).toBe(first);
    for (let file = 1; file < 1000; file++) windows.on(file);
    expect(windows.on(0)).not.toBe(first);
  });

  it('readStored() returns a value in its stored form, which can be appended to another file', async () => {
    const zstd = new ZstdCodec();
    const { disk, pointers, description } = await write([zeros(5000)], zstd);
    const file = await ValueFile.open({ fileSystem: disk, codec: noCodec, cache: new BlockCache(0) }, description);
    const writer = new ValueFileWriter(disk, noCodec, 8);
    const moved = writer.appendPacked(await file.readStored(pointers[0]!));
    expect(moved).toEqual({ ...pointers[0], file: 8 });
    const target = await ValueFile.open(
      { fileSystem: disk, codec: zstd, cache: new BlockCache(0) },
      (await writer.finish())!,
    );
    expect(target.read(moved, 'disk')).toEqual(zeros(5000));
  });

  it('detects every single-bit flip', async () => {
    const { disk, description, pointers } = await write([zeros(10), zeros(5)]);
    const original = disk.contents(valueFileName(7));
    const unharmed = await ValueFile.open({ fileSystem: disk, codec: noCodec, cache: new BlockCache(0) }, description);
    for (let bit = 24 * 8; bit < original.length * 8; bit++) {
      const damaged = new Uint8Array(original);
      damaged[bit >> 3] = (damaged[bit >> 3] as number) ^ (1 << (bit & 7));
      const copy = new CrashableFileSystem();
      copy.place(valueFileName(7), damaged);
      const verifying = async (): Promise<void> =>
        (await ValueFile.open({ fileSystem: copy, codec: noCodec, cache: new BlockCache(0) }, description)).verify();
      expect(await codeOf(verifying)).toBe('CORRUPTION');
      expect(await codeOf(() => describeValueFile(copy, 7))).toBe('CORRUPTION');
    }
    expect(unharmed.read(pointers[1]!, 'disk')).toEqual(zeros(5));
  });

  it('rejects a pointer with a wrong value length, and a value count that differs from the manifest', async () => {
    const { disk, pointers, description } = await write([zeros(500)]);
    const file = await ValueFile.open({ fileSystem: disk, codec: noCodec, cache: new BlockCache(0) }, description);
    expect(() => file.read({ ...pointers[0]!, rawLength: 499 }, 'disk')).toThrow('a value of 499 bytes was expected');
    const counted = await ValueFile.open(
      { fileSystem: disk, codec: noCodec, cache: new BlockCache(0) },
      { ...description, values: 2 },
    );
    await expect(counted.verify()).rejects.toThrow('the manifest recorded 2 values');
  });

  it('rejects a value that is shorter than its block header declares', async () => {
    const disk = new CrashableFileSystem();
    const writer = new ValueFileWriter(disk, noCodec, 7);
    const pointer = writer.appendPacked(new PackedValue(zeros(100), 0, 200));
    const description = (await writer.finish())!;
    for (const capacity of [0, 1 << 20]) {
      const cache = new BlockCache(capacity);
      const file = await ValueFile.open({ fileSystem: disk, codec: noCodec, cache }, description);
      expect(() => file.read(pointer, 'disk')).toThrow('a block should have 200 bytes, but has 100');
    }
  });
});
