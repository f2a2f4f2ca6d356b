/**
 * Opens a member's folder: its identity, its storage, and the topology that it remembers.
 *
 * The identity is a UUID that never changes, and a generation that every start raises. Both are in `identity.json`. A member whose folder
 * was wiped must not come back under its old name, because it has forgotten writes that it acknowledged. So the file is created only at the
 * first start of the member, after the storage engine has stored the same name. At later starts a folder that lacks one of the two is
 * refused.
 */
import { type BatchOperation, type FileSystem, replaceFile, StorageEngine, withFile } from '@kv/lsm-storage/core';
import { decodeIdentity, encodeIdentity, type Identity, systemKey, type TopologyState } from '@kv/wire';
import { type FollowingClock, storageClock } from './clock/certain-time.ts';
import { ClusterNodeError } from './errors.ts';
import { forgetGenerations, type GivenAddresses } from './membership/address-book.ts';
import { forgetOthers } from './membership/member-lives.ts';
import { hasLeft } from './membership/membership.ts';
import { type ClusterNodeOptions, defaultOptions } from './options.ts';
import type { ClusterNodePorts } from './ports.ts';
import { loadTrees } from './repair/saved-trees.ts';
import type { SavedTree } from './repair/trees-file.ts';
import { readDotActor } from './replica/dot-actor.ts';
import { checkTopologyConfig, type TopologyConfig } from './topology/topology-config.ts';
import { recallTopology } from './topology/topology-store.ts';

const identityFile = 'identity.json';
const ownerKey = systemKey('owner');

export interface ClusterNodeConfig {
  /** That makes the cluster; of a member that joined one, what was agreed on with it. */
  readonly topology: TopologyConfig | TopologyState;
  /** Which of the topology's members this is. */
  readonly nodeId: string;
  /** The cluster's founding id, a UUID: it tells clusters apart that were made from the same topology. Default: not known. */
  readonly founding?: string | undefined;
  /** Where the others reach this member. It may differ at each start. Default: its address in `topology`. */
  readonly address?: string | undefined;
  /** Addresses at which this member also looks for members that it cannot reach. Default: none. */
  readonly seeds?: readonly string[] | undefined;
  /** This member's first start: it may have no identity yet. Default false. */
  readonly create?: boolean | undefined;
  /**
   * All members' folders were restored from copies of different moments: this one forgets how far it saw the others come, and so
   * lets them serve on older folders. Whatever was written after the oldest copy may be missing. Default false.
   */
  readonly restored?: boolean | undefined;
  readonly options?: Partial<ClusterNodeOptions> | undefined;
}

export interface NodeParts {
  readonly topology: TopologyState;
  readonly addresses: GivenAddresses;
  readonly identity: Identity;
  readonly founding: string | undefined;
  readonly engine: StorageEngine;
  readonly storageClock: FollowingClock;
  readonly options: ClusterNodeOptions;
  readonly dotActor: string;
  /** The member takes them out, so that a tree is freed when its range goes. */
  readonly savedTrees: SavedTree[];
}

type ExpectedIdentity = Omit<Identity, 'generation'> & { readonly create: boolean };

/**
 * @param make makes the member. If it fails, the storage is closed: some data of the member is read only here, and may be damaged
 * @throws as `ClusterNode.open` does
 */
export async function openParts<Member>(
  ports: ClusterNodePorts,
  config: ClusterNodeConfig,
  make: (opened: NodeParts) => Member,
): Promise<Member> {
  const { topology: origin, nodeId, founding, create = false, restored = false, options: given } = config;
  if (!('epoch' in origin)) checkTopologyConfig(origin);
  const { clusterId } = origin;
  const self = origin.members.find(({ id }) => id === nodeId);
  if (self === undefined) {
    throw new ClusterNodeError('NOT_A_MEMBER', `${nodeId} is not a member of cluster ${clusterId}`);
  }
  // The topology that a member got when it joined is older than the stored one, but an operator may have changed a file.
  const configured = new Map('epoch' in origin ? [] : origin.members.map(({ id, address }) => [id, address]));
  const atJoin = 'epoch' in origin ? origin.members.map(({ address }) => address) : [];
  const addresses = { own: config.address ?? self.address, configured, seeds: config.seeds ?? [], atJoin };
  const set = Object.entries(given ?? {}).filter(([, value]) => value !== undefined);
  const options: ClusterNodeOptions = { ...defaultOptions, ...Object.fromEntries(set) };
  const expected = { clusterId, nodeId, create };
  const previous = await readIdentity(ports.fileSystem, expected);
  const { fileSystem, jobs, codec } = ports;
  const clock = storageClock(ports, options);
  const engine = await StorageEngine.open(
    { fileSystem, manifest: await ports.openManifest(), jobs, codec, clock },
    options.storage,
  );
  try {
    const savedTrees = previous === undefined ? [] : await loadTrees(ports, engine, previous);
    const identity = await raiseGeneration(fileSystem, engine, expected, previous);
    if (restored) await Promise.all([forgetOthers(engine), forgetGenerations(engine)]);
    const topology = await recallTopology(engine, origin);
    checkSame('cluster', clusterId, topology.clusterId);
    if (!topology.members.some(({ id }) => id === nodeId)) throw hasLeft(nodeId);
    const dotActor = await readDotActor(engine, nodeId, ports.clock.wallMs());
    return make({
      topology,
      addresses,
      identity,
      founding,
      engine,
      storageClock: clock,
      options,
      dotActor,
      savedTrees,
    });
  } catch (error) {
    await engine.close();
    throw error;
  }
}

/** @throws ClusterNodeError IDENTITY_MISSING or IDENTITY_MISMATCH before anything was opened or written */
async function readIdentity(fileSystem: FileSystem, expected: ExpectedIdentity): Promise<Identity | undefined> {
  if (!(await fileSystem.exists(identityFile))) {
    if (expected.create) return undefined;
    throw new ClusterNodeError(
      'IDENTITY_MISSING',
      `the data folder of member ${expected.nodeId} of cluster ${expected.clusterId} holds no identity. If the member ` +
        'has started before, writes that it acknowledged are missing: put the original folder back; until then the other ' +
        'members go on without this one. Set the option create only for a member that has never started',
    );
  }
  const bytes = await withFile(fileSystem, identityFile, 'read', async (file) => file.read(0, await file.size()));
  const identity = decodeIdentity(new TextDecoder().decode(bytes));
  checkSame('cluster', expected.clusterId, identity.clusterId);
  checkSame('member', expected.nodeId, identity.nodeId);
  return identity;
}

/**
 * Raises the generation, and stores it before any other member hears of it.
 * @throws ClusterNodeError STORAGE_MISSING when the folder has an identity, but its storage is empty
 */
async function raiseGeneration(
  fileSystem: FileSystem,
  engine: StorageEngine,
  expected: ExpectedIdentity,
  previous: Identity | undefined,
): Promise<Identity> {
  const { clusterId, nodeId } = expected;
  const recorded = engine.getSync(ownerKey);
  if (recorded !== undefined) checkSame('member', nodeId, new TextDecoder().decode(recorded));
  else if (previous === undefined) await engine.put(ownerKey, new TextEncoder().encode(nodeId));
  else {
    throw new ClusterNodeError(
      'STORAGE_MISSING',
      `member ${nodeId} has started ${previous.generation} times, but its storage is empty: writes that it ` +
        'acknowledged are missing. Put the original folder back; until then the other members go on without this one',
    );
  }
  const identity = { clusterId, nodeId, generation: (previous?.generation ?? 0) + 1 };
  await replaceFile(fileSystem, identityFile, new TextEncoder().encode(encodeIdentity(identity)));
  return identity;
}

/** Returns the write that stores the member's name. The healer repeats it before it removes damaged data, which may include the name. */
export function restatedOwner({ nodeId }: Identity): BatchOperation {
  return { type: 'put', key: ownerKey, value: new TextEncoder().encode(nodeId) };
}

/** Checks to which cluster or member the folder belongs. @throws ClusterNodeError IDENTITY_MISMATCH */
function checkSame(what: string, expected: string, got: string): void {
  if (got === expected) return;
  const found = `the data folder belongs to ${what} ${got}, not to ${expected}`;
  throw new ClusterNodeError('IDENTITY_MISMATCH', `${found}: name the folder of this member`);
}
