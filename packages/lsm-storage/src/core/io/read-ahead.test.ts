import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import type { StorageFile } from '../ports/file-system.ts';
import { ReadAhead } from './read-ahead.ts';

const BYTES = Uint8Array.from({ length: 5000 }, (_, i) => i % 251);

async function open(): Promise<{ file: StorageFile; reads: [position: number, bytes: number][] }> {
  const disk = new CrashableFileSystem();
  disk.place('file', BYTES);
  const reads: [number, number][] = [];
  disk.observe((call) => {
    if (call.operation === 'read') reads.push([call.position ?? 0, call.bytes ?? 0]);
    return undefined;
  });
  return { file: await disk.open('file', 'read'), reads };
}

describe('read-ahead', () => {
  it('returns the requested bytes after any sequence of earlier reads', async () => {
    const requests = fc.array(fc.tuple(fc.integer({ min: 100, max: 4900 }), fc.nat(900), fc.boolean()), {
      maxLength: 30,
    });
    const options = fc.record({
      reverse: fc.boolean(),
      firstBytes: fc.nat(600),
      maxBytes: fc.nat(2000),
      reusesMemory: fc.boolean(),
    });
    await fc.assert(
      fc.property(requests, options, async (asked, chosen) => {
        const { file } = await open();
        const reader = new ReadAhead(file, 100, 4900, chosen);
        for (const [position, length, sync] of asked) {
          const got = sync ? reader.readSync(position, length) : await reader.read(position, length);
          expect(Buffer.compare(got, BYTES.subarray(position, Math.min(position + length, 4900)))).toBe(0);
        }
      }),
      { numRuns: 200 },
    );
  });

  it('returns the right bytes after a failed read', async () => {
    const { file } = await open();
    let fails = false;
    const failing: StorageFile = {
      ...file,
      read: async (position, length) => {
        if (fails) throw new Error('EIO');
        return file.read(position, length);
      },
    };
    const reader = new ReadAhead(failing, 0, 5000, { firstBytes: 500, maxBytes: 500 });
    await reader.read(0, 100);
    fails = true;
    await expect(reader.read(2000, 100)).rejects.toThrow('EIO');
    fails = false;
    expect(await reader.read(2000, 100)).toEqual(BYTES.subarray(2000, 2100));
  });

  it('makes small reads after the first one synchronously, if the file reports isQuick', async () => {
    const { file } = await open();
    let sync = 0;
    const quick: StorageFile = {
      ...file,
      isQuick: () => true,
      read: (position, length) => file.read(position, length),
      readSync: (position, length) => {
        sync += 1;
        return file.readSync(position, length);
      },
    };
    const reader = new ReadAhead(quick, 0, 5_000_000, { firstBytes: 50 });
    expect(await reader.read(100, 50)).toEqual(BYTES.subarray(100, 150));
    expect(sync).toBe(0);
    expect(await reader.read(150, 50)).toEqual(BYTES.subarray(150, 200));
    expect(sync).toBe(1);
    await reader.read(300, 100_000);
    expect(sync).toBe(1);
  });

  it('doubles its window with each read, up to maxBytes and the end of its bounds', async () => {
    const { file, reads } = await open();
    const reader = new ReadAhead(file, 0, 4900, { firstBytes: 0, maxBytes: 1600 });
    for (let position = 0; position < 4900; position += 100) reader.readSync(position, 100);
    expect(reads).toEqual([
      [0, 100],
      [100, 200],
      [300, 400],
      [700, 800],
      [1500, 1600],
      [3100, 1600],
      [4700, 200],
    ]);
  });

  it('reads ahead towards the start of the file with `reverse`', async () => {
    const { file, reads } = await open();
    const reader = new ReadAhead(file, 1000, 4000, { reverse: true, firstBytes: 400, maxBytes: 2000 });
    for (let position = 3900; position >= 1000; position -= 100) reader.readSync(position, 100);
    expect(reads).toEqual([
      [3600, 400],
      [2800, 800],
      [1200, 1600],
      [1000, 200],
    ]);
  });
});
