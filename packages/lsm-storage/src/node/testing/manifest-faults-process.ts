/**
 * A process on a faulty disk, whose plan's path is in FAULTY_DISK_PLAN. Its argument is the directory of a store. The
 * process prints the outcome of each step:
 *
 * 1. The manifest of this store meets a quota, and so does the manifest of a new store.
 * 2. The store makes a checkpoint without shared memory.
 * 3. The store is opened after a crash, on a disk that does not take the log of its manifest.
 * 4. It is opened on a disk without space for a new file: first the reserve does not help, then it does.
 * 5. It is opened while no file descriptor is left.
 */

import { closeSync, existsSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RESERVE_FILE } from '../../core/io/file-names.ts';
import { codeOf } from '../../testing/store.ts';
import { wrapFileSystem } from '../../testing/wrapped-file-system.ts';
import {
  inlineJobs,
  NodeFileSystem,
  openManifestFile,
  openStorage,
  StorageEngine,
  systemClock,
  ZstdCodec,
} from '../index.ts';
import { takeCrashImage } from './crash-image.ts';
import { type FaultPlan, FaultyDisk } from './faulty-disk.ts';

const [, , directory = ''] = process.argv;
const disk = new FaultyDisk(process.env['FAULTY_DISK_PLAN'] ?? '');
const key = Uint8Array.of(1);

const storage = await openStorage(directory, { jobs: inlineJobs });
await storage.put(key, key);
// SQLite writes with `pwrite64` and the commit log with `pwritev64`, so this fault spares the commit log.
disk.arm({ calls: ['write', 'pwrite64'], action: 'fail', error: 'EDQUOT', from: 1, count: Infinity });
say(await codeOf(() => storage.flush()));
say(await codeOf(() => openStorage(`${directory}.new`, { jobs: inlineJobs })));
disk.disarm();
await (await openStorage(`${directory}.new`, { jobs: inlineJobs })).close();
await storage.flush();
say(storage.stats().state);

disk.arm({ calls: ['open64'], action: 'fail', error: 'EIO', from: 1, count: Infinity, suffix: '-shm' });
say((await codeOf(() => storage.checkpoint('copy'))) ?? 'copied');
disk.disarm();

takeCrashImage(directory, `${directory}.crashed`);
await storage.close();
disk.arm({ calls: ['fdatasync'], action: 'fail', error: 'EIO', from: 1, count: 1, suffix: '.db-wal' });
say(await codeOf(() => openStorage(`${directory}.crashed`, { jobs: inlineJobs })));
disk.disarm();
await (await openStorage(`${directory}.crashed`, { jobs: inlineJobs })).close();

const reserve = join(directory, RESERVE_FILE);
writeFileSync(reserve, 'some space');
// The first three calls that may create a file are for the lock and the manifest, which exist. The fourth creates the manifest's log.
const noNewFile: FaultPlan = { calls: ['open64'], action: 'fail', error: 'ENOSPC', from: 4, count: Infinity };
disk.arm(noNewFile);
say(await codeOf(() => openStorage(directory, { jobs: inlineJobs })));
disk.disarm();
say(existsSync(reserve) ? 'reserve kept' : 'reserve given up');

writeFileSync(reserve, 'some space');
const files = new NodeFileSystem(directory);
const remove = (path: string): Promise<void> => {
  disk.disarm();
  return files.remove(path);
};
const fileSystem = wrapFileSystem(files, () => ({}), { remove });
const manifest = openManifestFile(directory);
disk.arm(noNewFile);
const ports = { fileSystem, manifest, jobs: inlineJobs, codec: new ZstdCodec(), clock: systemClock };
await (await StorageEngine.open(ports)).close();
say(existsSync(reserve) ? 'not full' : 'opened by its reserve');

const taken: number[] = [];
await codeOf(() => {
  for (;;) taken.push(openSync('/dev/null', 'r'));
});
const refusal = await codeOf(() => openStorage(directory, { jobs: inlineJobs }));
for (const descriptor of taken) closeSync(descriptor);
say(refusal);
const again = await openStorage(directory, { jobs: inlineJobs });
say(again.hasSync(key) ? 'there' : 'gone');
await again.close();

function say(line: unknown): void {
  process.stdout.write(`${String(line)}\n`);
}
