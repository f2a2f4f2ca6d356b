/**
 * The storage ports of a member whose data is in a folder on disk. This entry loads SQLite and Zstandard, which are compiled packages.
 * @packageDocumentation
 */
import { statfs } from 'node:fs/promises';
import type { ClusterNodePorts, DiskSpace } from '@kv/cluster-node';
import { diskSpaceOf, NodeFileSystem, openManifestOnWorker, WorkerJobs } from '@kv/lsm-storage';
import { ValueCodec } from './value-codec.ts';

export type StoragePorts = Pick<ClusterNodePorts, 'fileSystem' | 'diskSpace' | 'openManifest' | 'jobs' | 'codec'>;

/**
 * The manifest and compactions run on worker threads. They end when the member closes, so each start of a member needs new ports.
 * @param folder must exist
 */
export function diskPorts(folder: string): StoragePorts {
  return {
    fileSystem: new NodeFileSystem(folder),
    diskSpace: () => diskSpaceOf(folder),
    openManifest: async () => openManifestOnWorker(folder),
    jobs: new WorkerJobs({ directory: folder, compression: 'zstd' }),
    codec: new ValueCodec(),
  };
}

/**
 * Like {@link diskPorts}, for a server. No call blocks the main thread, so the member keeps answering while its disk hangs. Flushes and
 * compactions have a low priority, so they do not take the processor from requests.
 */
export function serverDiskPorts(folder: string): StoragePorts {
  const fileSystem = new NodeFileSystem(folder, { alwaysPooled: true });
  const jobs = new WorkerJobs({ directory: folder, compression: 'zstd', lowPriority: true });
  return { ...diskPorts(folder), fileSystem, jobs, diskSpace: lastDiskSpace(folder) };
}

/** Each call returns the last reading and starts the next one. A member asks several times a second. */
function lastDiskSpace(folder: string): () => DiskSpace {
  let space = diskSpaceOf(folder);
  let reading: Promise<unknown> | undefined;
  return () => {
    reading ??= statfs(folder)
      .then((stats) => (space = diskSpaceOf(folder, stats)))
      // The member's probe reports a disk that fails.
      .catch(() => undefined)
      .finally(() => (reading = undefined));
    return space;
  };
}
