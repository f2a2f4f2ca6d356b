/**
 * The storage ports of a member whose data is in a folder on disk. This entry loads SQLite and Zstandard, which are compiled packages.
 * @packageDocumentation
 */
import type { ClusterNodePorts } from '@kv/cluster-node';
import { diskSpaceOf, NodeFileSystem, openManifestOnWorker, WorkerJobs, ZstdCodec } from '@kv/lsm-storage';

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
    codec: new ZstdCodec(),
  };
}
