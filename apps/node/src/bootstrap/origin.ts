/** Finds out which member of which cluster a node is: from the topology file, or by joining. */
import type { MemberConfig, TopologyConfig } from '@kv/cluster-node';
import { defaultFounding, type TopologyState } from '@kv/wire';
import { StartError } from '../base/start-error.ts';
import { type Config, ConfigError } from '../config/config.ts';
import { readTopologyFile } from '../config/topology-file.ts';
import { joinCluster } from './join.ts';

export interface Origin {
  readonly clusterId: string;
  readonly self: Pick<MemberConfig, 'id' | 'name' | 'address'>;
  readonly members: readonly Pick<MemberConfig, 'id' | 'name' | 'address'>[];
  readonly topology: TopologyConfig | TopologyState;
  /** True if the node may start without an identity, and without asking the other founders. */
  readonly create: boolean;
  /** The founding id if the folder has stored none. Undefined for a member that joined and was not told any. */
  readonly founding: string | undefined;
  readonly started: () => Promise<void>;
}

/** @throws ConfigError, StartError */
export async function originOf(config: Config): Promise<Origin> {
  if (config.join === undefined) return originInFile(config);
  const { topology, self, create, started } = await joinCluster(config.join, config);
  const { clusterId, members } = topology;
  return { clusterId, self, members, topology, create, founding: undefined, started };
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
  throw new StartError('UNKNOWN_MEMBER', `${file} names no member ${name}: choose one of ${names}`);
}
