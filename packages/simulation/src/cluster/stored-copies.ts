/**
 * What the replicas hold in the end, read from their disks by a storage engine of its own: past every cache and
 * cover.
 */
import { mayBecomePurgeable, readTreesFile, type Topology } from '@kv/cluster-node';
import { openManifestImage } from '@kv/lsm-storage';
import { type StorageClock, StorageEngine, StorageError } from '@kv/lsm-storage/core';
import {
  copyBytes,
  type DataKey,
  decodeAcceptorKey,
  decodeDataKey,
  encodeDataKey,
  storageKinds,
  versionOfMeta,
} from '@kv/wire';
import { hashBytes, textOf } from '../history/fingerprint.ts';
import type { StoredCopy } from '../history/history.ts';
import { findWrongTrees } from './saved-trees.ts';
import type { SimulatedNode } from './simulated-node.ts';
import { VirtualJobs } from './virtual-jobs.ts';

/** A key and its keyspace. */
export interface StoredPlace {
  readonly keyspaceId: number;
  readonly key: string;
  /** Whether deletions may be forgotten: then one that is still there counts as nothing. */
  readonly forgets: boolean;
}

export interface DiskContent {
  readonly copies: readonly StoredCopy[];
  /** Keys that are there though the node does not own them; of a damaged disk none are told. */
  readonly strays: readonly string[];
  /** Ranges whose saved hash tree does not count what is stored; none of a damaged disk. */
  readonly wrongTrees: readonly string[];
}

/**
 * Takes virtual time; the node must be closed and its machine down. Of a damaged disk it tells what can still be read, which may be
 * nothing.
 */
export async function readStoredCopies(
  node: SimulatedNode,
  topology: Topology,
  places: readonly StoredPlace[],
): Promise<DiskContent> {
  try {
    return await readDisk(node, topology, places);
  } catch (error) {
    return ifDamaged(node, error, { copies: [], strays: [], wrongTrees: [] });
  }
}

async function readDisk(node: SimulatedNode, topology: Topology, places: readonly StoredPlace[]): Promise<DiskContent> {
  const incarnation = node.machine.start();
  const fileSystem = node.machine.fileSystem();
  const saved = node.machine.disk.rot.happened ? undefined : await readTreesFile(fileSystem);
  const manifest = await openManifestImage(fileSystem);
  const jobs = new VirtualJobs(incarnation, node.machine.randomOfLife(), 1);
  const engine = await StorageEngine.open({ fileSystem, manifest, jobs, codec: node.config.codec, clock: stillClock });
  const read = (place: StoredPlace): readonly StoredCopy[] => {
    try {
      return copyOf(node, engine, topology, place);
    } catch (error) {
      return ifDamaged(node, error, []);
    }
  };
  try {
    const copies = places.flatMap(read);
    // Damage anywhere would end the look for strays, and with it all that was read.
    if (node.machine.disk.rot.happened) return { copies, strays: [], wrongTrees: [] };
    const strays = straysIn(engine, topology, node.config.nodeId);
    return { copies, strays, wrongTrees: findWrongTrees(saved?.trees ?? [], engine, topology) };
  } finally {
    await engine.close();
  }
}

function straysIn(engine: StorageEngine, topology: Topology, nodeId: string): string[] {
  const isOwned = ({ partition, keyspaceId }: DataKey): boolean => {
    const keyspace = topology.keyspaceById(keyspaceId);
    return keyspace !== undefined && topology.owners(keyspace, partition).includes(nodeId);
  };
  const kinds = [
    { kind: storageKinds.data, decode: decodeDataKey },
    { kind: storageKinds.acceptor, decode: decodeAcceptorKey },
  ];
  return kinds.flatMap(({ kind, decode }) => {
    const found = engine.scanMeta({ gte: Uint8Array.of(kind), lt: Uint8Array.of(kind + 1) });
    const keys = Array.from(found, ({ key }) => decode(copyBytes(key)));
    return keys.filter((key) => !isOwned(key)).map(({ key }) => textOf(key));
  });
}

/** Returns `instead` for an error of the storage on a damaged disk. @throws every other error */
function ifDamaged<Instead>({ machine }: SimulatedNode, error: unknown, instead: Instead): Instead {
  if (machine.disk.rot.happened && error instanceof StorageError) return instead;
  throw error;
}

/** No deadline has passed, and nothing waits. */
const stillClock: StorageClock = { now: () => 0, pause: () => Promise.resolve() };

/** One, or none where the node is no replica of the key. */
function copyOf(
  node: SimulatedNode,
  engine: StorageEngine,
  topology: Topology,
  { keyspaceId, key, forgets }: StoredPlace,
): StoredCopy[] {
  const bytes = new TextEncoder().encode(key);
  const partition = topology.partitionOf(bytes);
  const config = topology.keyspaceById(keyspaceId);
  if (config === undefined || !topology.owners(config, partition).includes(node.config.nodeId)) return [];
  const entry = engine.getEntrySync(encodeDataKey(partition, keyspaceId, bytes));
  const damaged = node.machine.disk.rot.happened;
  const copy = { replica: node.machine.name, keyspaceId, key, ...(damaged && { damaged }) };
  if (entry === undefined) return [{ ...copy, version: undefined, bytes: 'none' }];
  if (forgets && mayBecomePurgeable(entry.meta))
    return [{ ...copy, version: undefined, bytes: 'none', deletion: versionOfMeta(entry.meta) }];
  // Of a value with a time to live the bytes may be gone at one replica and not at another: their meta says the same.
  const stored = entry.deadline === 0 && entry.value !== undefined ? [entry.value] : [];
  return [{ ...copy, version: versionOfMeta(entry.meta), bytes: hashBytes(entry.meta, ...stored) }];
}
