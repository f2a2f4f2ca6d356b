/**
 * A process that exits without closing its store, whose directory is the argument. Meanwhile a flush keeps failing for lack of
 * space, and is retried.
 */

import { wrapFileSystem } from '../../testing/wrapped-file-system.ts';
import {
  NodeFileSystem,
  StorageEngine,
  StorageError,
  inlineJobs,
  noCodec,
  openManifestFile,
  systemClock,
} from '../index.ts';

const [, , directory = ''] = process.argv;
const refuseRuns = (path: string): void => {
  if (path.endsWith('.run')) throw new StorageError('DISK_FULL', `opening ${path}: no space`);
};
const fileSystem = wrapFileSystem(new NodeFileSystem(directory), () => ({}), {}, refuseRuns);
const manifest = openManifestFile(directory);
const ports = { fileSystem, manifest, jobs: inlineJobs, codec: noCodec, clock: systemClock };
const engine = await StorageEngine.open(ports, { memtableBytes: 1024 });
while (!engine.stats().diskFull) await engine.put(Uint8Array.of(1), new Uint8Array(1000)).catch(() => undefined);
process.stdout.write('the disk is full\n');
