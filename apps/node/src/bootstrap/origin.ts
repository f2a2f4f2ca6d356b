/** Determines the node's cluster and member identity: from the topology file, by joining, or by rejoining after a removal. */
import type { MemberConfig, TopologyConfig } from '@kv/cluster-node';
import type { TopologyState } from '@kv/wire';
import { defaultFounding } from '@kv/wire/internal';
import { StartError } from '../base/start-error.ts';
import { type Config, ConfigError } from '../config/config.ts';
import { readTopologyFile } from '../config/topology-file.ts';
import { successorOf } from '../security/successor.ts';
import { isRefusedAsFormer, type Joined, joinCluster } from './join.ts';
import { noteRemoval, prepareRejoin, type Rejoin } from './rejoin.ts';

export interface Origin {
  readonly clusterId: string;
  readonly self: Pick<MemberConfig, 'id' | 'name' | 'address'>;
  readonly members: readonly Pick<MemberConfig, 'id' | 'name' | 'address'>[];
  readonly topology: TopologyConfig | TopologyState;
  /** True if the node may start without an identity, and without asking the other founders. */
  readonly create: boolean;
  /** The founding id to use if the folder stores none. Undefined for a member that joined. */
  readonly founding: string | undefined;
  /** The cluster's advice for the operator, received at the join. */
  readonly advice?: readonly string[];
  readonly started: () => Promise<void>;
}

/** @throws ConfigError, StartError */
export async function originOf(config: Config): Promise<Origin> {
  const rejoin = await prepareRejoin(config.data);
  if (rejoin === undefined) {
    return config.join === undefined ? originInFile(config) : originOfJoined(await joinCluster(config.join, config));
  }
  try {
    return originOfJoined(await joinAgain(rejoin, config));
  } catch (error) {
    if (!isRefusedAsFormer(error)) throw error;
    // The cluster admitted the new member, but removed it again before its first start.
    await noteRemoval(config.data, { ...rejoin, formerly: successorOf(rejoin.formerly) });
    return originOf(config);
  }
}

/**
 * Omits the name, because the cluster reuses the former name if it is free, and omits `--replace`, which applied only to the first join.
 */
function joinAgain({ formerly, address: last, members }: Rejoin, config: Config): Promise<Joined> {
  const address = config.join === undefined ? originInFile(config).self.address : config.address;
  const at = new Set([...members, ...(config.join?.split(',') ?? [])]);
  const given = { ...config, address: address ?? config.listen ?? last, node: undefined, replace: undefined };
  return joinCluster([...at].join(), given, formerly);
}

function originOfJoined({ topology, self, create, advice, started }: Joined): Origin {
  const { clusterId, members } = topology;
  return { clusterId, self, members, topology, create, founding: undefined, advice, started };
}

function originInFile({ topology: path = '', node = '', address, create }: Config): Origin {
  const file = readTopologyFile(path);
  if (file.type === 'faulty') throw new ConfigError(file.faults);
  const { topology } = file;
  const listed = memberNamed(node, topology, path);
  const self = { ...listed, address: address ?? listed.address };
  const { clusterId, members } = topology;
  return { clusterId, self, members, topology, create, founding: defaultFounding, started: () => Promise.resolve() };
}

function memberNamed(name: string, { members }: TopologyConfig, file: string): MemberConfig {
  const member = members.find((candidate) => candidate.name === name);
  if (member !== undefined) return member;
  const names = members.map((candidate) => candidate.name).join(', ');
  throw new StartError('UNKNOWN_MEMBER', `${file} names no node ${name}: choose one of ${names}`);
}
