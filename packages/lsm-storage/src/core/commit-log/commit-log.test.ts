import { describe, expect, it } from 'vitest';
import { CrashableFileSystem, type DiskCall } from '../../contract/index.ts';
import { addTo, LoggedMemtable } from '../../testing/log.ts';
import { codeOf } from '../../testing/store.ts';
import { StorageError } from '../base/errors.ts';
import { segmentFileName } from '../io/file-names.ts';
import { readSegment, type SegmentEnd } from './segment-reader.ts';

const put = (name: string, length = 20) => {
  return (memtable: LoggedMemtable['memtable']): void => addTo(memtable, name, new Uint8Array(length));
};

async function endOf(disk: CrashableFileSystem, segment: number): Promise<SegmentEnd & { groups: number }> {
  const file = await disk.open(segmentFileName(segment), 'read');
  let groups = 0;
  const end = await readSegment(file, segment, ({ header }) => void (groups += header.kind === 'group' ? 1 : 0));
  await file.close();
  return { ...end, groups };
}

function failing(disk: CrashableFileSystem, pick: (call: DiskCall) => boolean, code: 'DISK_FULL' | 'IO_ERROR'): void {
  disk.observe((call) => {
    if (pick(call)) throw new StorageError(code, `${call.operation} ${call.path}`);
    return undefined;
  });
}

describe('commit log', () => {
  it('syncs a new segment and its directory entry before the first append', async () => {
    const disk = new CrashableFileSystem();
    const calls: string[] = [];
    disk.observe(({ operation, path }) => void calls.push(`${operation} ${path}`));
    const logged = new LoggedMemtable(disk);
    expect(await codeOf(() => logged.append(put('a')))).toMatchObject({
      message: 'the commit log has no open segment',
    });
    expect(calls).toEqual([]);
    await logged.begin();
    const path = segmentFileName(1);
    expect(calls).toEqual([`create ${path}`, `write ${path}`, `sync ${path}`, 'sync-directory ']);
    await logged.log.close();
  });

  it('seals and syncs a segment before it creates the next one', async () => {
    const disk = new CrashableFileSystem();
    const logged = new LoggedMemtable(disk);
    await logged.begin();
    await logged.append(put('a'));
    const calls: string[] = [];
    disk.observe(({ operation, path }) => void calls.push(`${operation} ${path}`));
    expect(await logged.begin()).toBe(2);
    expect(calls.slice(0, 4)).toEqual([
      `write ${segmentFileName(1)}`,
      `sync ${segmentFileName(1)}`,
      `close ${segmentFileName(1)}`,
      `create ${segmentFileName(2)}`,
    ]);
    expect(await endOf(disk, 1)).toMatchObject({ kind: 'complete', sealed: true, groups: 1 });
    expect(await endOf(disk, 2)).toMatchObject({ kind: 'complete', sealed: false, groups: 0 });
    await logged.log.close();
  });

  it('sync() syncs several appends at once, and does nothing without new appends', async () => {
    const disk = new CrashableFileSystem();
    const logged = new LoggedMemtable(disk);
    await logged.log.sync();
    await logged.begin();
    let syncs = 0;
    disk.observe(({ operation }) => void (syncs += operation === 'sync' ? 1 : 0));
    await logged.log.sync();
    await logged.append(put('a'));
    await logged.append(put('b'));
    await logged.log.sync();
    await logged.log.sync();
    expect(syncs).toBe(1);
    await logged.log.close();
  });

  it('preallocates by writing zeros only for small, synced groups, and otherwise extends the file', async () => {
    const rooms = async (syncsEachGroup: boolean, ...lengths: readonly number[]): Promise<string[]> => {
      const disk = new CrashableFileSystem();
      const logged = new LoggedMemtable(disk, 1, 1, syncsEachGroup, 4096);
      await logged.begin();
      const calls: string[] = [];
      disk.observe(({ operation, position, bytes }) => {
        if (operation === 'truncate') calls.push(`to ${bytes}`);
        if (operation === 'write' && position !== logged.log.bytes) calls.push(`zeros to ${position! + bytes!}`);
        return undefined;
      });
      for (const length of lengths) await logged.append(put('a', length));
      disk.observe(undefined);
      const bytesOnDisk = disk.contents(segmentFileName(1)).length;
      expect(await endOf(disk, 1)).toMatchObject({ kind: 'complete', groups: lengths.length });
      await logged.begin();
      expect(bytesOnDisk).toBeGreaterThan(disk.contents(segmentFileName(1)).length);
      expect(await endOf(disk, 1)).toMatchObject({ kind: 'complete', sealed: true, groups: lengths.length });
      await logged.log.close();
      return calls;
    };
    expect(await rooms(true, 500, 500, 500)).toEqual(['zeros to 4096']);
    expect(await rooms(true, ...new Array<number>(12).fill(500))).toEqual(['zeros to 4096', 'zeros to 8192']);
    expect(await rooms(true, 2000, 500, 3000, 500)).toEqual(['to 4096', 'zeros to 4096', 'to 8192', 'zeros to 8192']);
    expect(await rooms(false, 500, 500)).toEqual(['to 4096']);
  });

  it('writes no part of a group if preallocating zeros fails', async () => {
    const disk = new CrashableFileSystem();
    const logged = new LoggedMemtable(disk, 1, 1, true, 4096);
    await logged.begin();
    const { bytes } = logged.log;
    failing(disk, ({ operation, position }) => operation === 'write' && position !== bytes, 'DISK_FULL');
    expect(await codeOf(() => logged.append(put('a')))).toBe('DISK_FULL');
    expect(await endOf(disk, 1)).toEqual({ kind: 'complete', sealed: false, bytes, groups: 0 });
    disk.observe(undefined);
    logged.memtable.truncate(0);
    await logged.append(put('b'));
    expect(await endOf(disk, 1)).toMatchObject({ kind: 'complete', groups: 1 });
    await logged.log.close();
  });

  it('overwrites a partly written frame with the next frame, whether that is shorter or longer', async () => {
    for (const [first, second] of [
      [500, 20],
      [20, 500],
    ] as const) {
      const disk = new CrashableFileSystem();
      const logged = new LoggedMemtable(disk);
      await logged.begin();
      await logged.append(put('a'));
      const before = logged.memtable.lastSequence;
      const file = await disk.open(segmentFileName(1), 'modify');
      failing(disk, ({ operation }) => operation === 'write', 'DISK_FULL');
      expect(await codeOf(() => logged.append(put('b', first)))).toBe('DISK_FULL');
      disk.observe(undefined);
      // Simulates the part of the frame that fitted on the disk.
      await file.write(logged.log.bytes, [new Uint8Array(Math.floor(first / 2)).fill(0x5a)]);
      logged.memtable.truncate(before);
      await logged.append(put('c', second));
      await logged.begin();
      expect(await endOf(disk, 1)).toMatchObject({ kind: 'complete', sealed: true, groups: 2 });
      await file.close();
      await logged.log.close();
    }
  });

  it('removes a segment file whose creation failed, and reuses its number on the next attempt', async () => {
    for (const operations of [['create'], ['write'], ['write', 'close'], ['sync'], ['sync-directory']]) {
      const disk = new CrashableFileSystem();
      const logged = new LoggedMemtable(disk);
      failing(disk, (call) => operations.includes(call.operation), 'DISK_FULL');
      expect(await codeOf(() => logged.begin()), operations.join()).toBe('DISK_FULL');
      disk.observe(undefined);
      expect(await disk.list('')).toEqual([]);
      expect(await logged.begin()).toBe(1);
      await logged.log.close();
    }
  });

  it('reports a failed sync as IO_ERROR even on a full disk, because a sync cannot be retried', async () => {
    for (const step of ['sync', 'seal'] as const) {
      const disk = new CrashableFileSystem();
      const logged = new LoggedMemtable(disk);
      await logged.begin();
      await logged.append(put('a'));
      failing(disk, ({ operation }) => operation === 'sync', 'DISK_FULL');
      expect(await codeOf(() => (step === 'sync' ? logged.log.sync() : logged.log.seal(2)))).toBe('IO_ERROR');
      disk.observe(undefined);
      await logged.log.close();
    }
  });

  it('removes old segments, never the newest', async () => {
    const disk = new CrashableFileSystem();
    const logged = new LoggedMemtable(disk);
    for (const name of ['a', 'b', 'c']) {
      await logged.begin();
      await logged.append(put(name));
    }
    await logged.log.removeBelow(3);
    expect(await disk.list('')).toEqual([segmentFileName(3)]);
    await logged.log.removeBelow(99);
    expect(await disk.list('')).toEqual([segmentFileName(3)]);
    expect(logged.log.segments).toBe(1);
    await logged.log.close();
  });

  it.each(['DISK_FULL', 'IO_ERROR'] as const)('removeBelow() retries a removal that failed with %s', async (code) => {
    const disk = new CrashableFileSystem();
    const logged = new LoggedMemtable(disk);
    for (const name of ['a', 'b']) {
      await logged.begin();
      await logged.append(put(name));
    }
    failing(disk, ({ operation }) => operation === 'remove', code);
    await logged.log.removeBelow(2);
    expect(logged.log.segments).toBe(2);
    disk.observe(undefined);
    await logged.log.removeBelow(2);
    expect(await disk.list('')).toEqual([segmentFileName(2)]);
    await logged.log.close();
  });
});
