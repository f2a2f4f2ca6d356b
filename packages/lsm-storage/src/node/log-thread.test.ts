import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { inlineJobs, noCodec, StorageEngine, StorageError } from '../core/index.ts';
import { bytes, codeOf, text } from '../testing/store.ts';
import { wrapFileSystem } from '../testing/wrapped-file-system.ts';
import { NodeFileSystem, openManifestFile, systemClock } from './index.ts';
import { LogThread, WRITES_BEFORE_START } from './log-thread.ts';
import { temporaryDirectory } from './testing/temporary-directory.ts';

function descriptorOf(path: string, flags = 'w') {
  const descriptor = openSync(path, flags);
  onTestFinished(() => closeSync(descriptor));
  return descriptor;
}

/** Offers writes until one is taken. */
async function startBy(tryWrite: () => Promise<void> | undefined) {
  for (let count = 0; count < WRITES_BEFORE_START; count++) expect(tryWrite()).toBeUndefined();
  await vi.waitUntil(() => tryWrite()?.then(() => true), { timeout: 60_000 });
}

describe('the thread of the log', { timeout: 90_000 }, () => {
  it('writes and syncs one request at a time, and tells a failed write from a failed sync', async () => {
    await using directory = await temporaryDirectory();
    const path = join(directory.path, 'log');
    const file = descriptorOf(path);
    const thread = new LogThread();
    onTestFinished(() => thread.stop());
    await startBy(() => thread.tryWrite('log', file, 0, [bytes('one ')]));

    const second = thread.tryWrite('log', file, 4, [bytes('two '), bytes('three')]);
    expect(thread.tryWrite('log', file, 0, [bytes('busy')])).toBeUndefined();
    await second;
    expect(thread.tryWrite('log', file, 0, [new Uint8Array(1024 * 1024)])).toBeUndefined();
    expect(readFileSync(path, 'utf8')).toBe('one two three');

    const writeTo = (descriptor: number) => thread.tryWrite('log', descriptor, 0, [bytes('x')]);
    await expect(writeTo(descriptorOf(path, 'r'))).rejects.toThrow('writing log failed: EBADF');
    if (process.platform === 'linux') {
      await expect(writeTo(descriptorOf('/dev/full'))).rejects.toMatchObject({ code: 'DISK_FULL' });
      await expect(writeTo(descriptorOf('/dev/null'))).rejects.toMatchObject({
        code: 'IO_ERROR',
        message: 'a sync of log failed: EINVAL',
      });
    }
    await thread.stop();
    expect(writeTo(file)).toBeUndefined();
  });

  it('takes the groups of a store, which survives a full disk and stops after a failed sync', async () => {
    await using directory = await temporaryDirectory();
    const disk = new NodeFileSystem(directory.path, { alwaysPooled: true });
    const calls: string[] = [];
    let failure: StorageError | undefined;
    const fileSystem = wrapFileSystem(disk, (file) => ({
      sync: () => (calls.push('sync'), file.sync()),
      tryWriteAndSync: (position, chunks) =>
        failure
          ? Promise.reject(failure)
          : file.tryWriteAndSync!(position, chunks)?.then(() => void calls.push('both')),
    }));
    const open = () => {
      const manifest = openManifestFile(directory.path);
      return StorageEngine.open({ fileSystem, manifest, jobs: inlineJobs, codec: noCodec, clock: systemClock });
    };
    const engine = await open();
    const other = await disk.open('other', 'create');
    await startBy(() => other.tryWriteAndSync!(0, [bytes('x')]));
    await other.close();
    await engine.put(bytes('first'), bytes('1'));
    calls.length = 0;
    await engine.put(bytes('second'), bytes('2'));
    expect([calls, engine.stats().syncs]).toEqual([['both'], 2]);

    failure = new StorageError('DISK_FULL', 'no room');
    expect(await codeOf(() => engine.put(bytes('refused'), bytes('-')))).toBe('DISK_FULL');
    failure = undefined;
    await engine.put(bytes('third'), bytes('3'));
    failure = new StorageError('IO_ERROR', 'a sync failed');
    expect(await codeOf(() => engine.put(bytes('unknown'), bytes('-')))).toBe('POISONED');
    failure = undefined;
    await engine.close().catch(() => undefined);

    const reopened = await open();
    const values = ['first', 'second', 'refused', 'third'].map((key) => reopened.getSync(bytes(key)));
    expect(values.map((value) => value && text(value))).toEqual(['1', '2', undefined, '3']);
    await reopened.close();
  });
});
