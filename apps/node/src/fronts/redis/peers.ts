/** The other nodes, as this node names them to clients of Sentinel. */
import type { MemberStatus } from '@kv/cluster-node';
import type { Peer } from '@kv/resp';
import { formatAddress, parseAddress } from '../../base/address-forms.ts';
import { isLoopback, type ListenAddress, splitAddress } from '../../config/listen-address.ts';
import type { RedisMember } from './keyspace-store.ts';

export interface PeerView {
  readonly peers: readonly Peer[];
  /** True if this node hears enough others to tell their failure from its own isolation, or if its data centre serves the keyspace. */
  readonly canJudge: boolean;
}

/**
 * Returns the Redis address of this node that other nodes give to their clients. Undefined if those clients cannot reach it.
 * @param ownAddress where the members reach this node. With TLS, its certificate names that host
 */
export function publicRedisAddress(listening: ListenAddress, ownAddress: string, hasTls: boolean): string | undefined {
  const own = splitAddress(ownAddress).host;
  if (listening.isLoopback && own !== 'localhost' && !isLoopback(own)) return undefined;
  const isWildcard = listening.host === '0.0.0.0' || listening.host === '::';
  return formatAddress({ host: hasTls || isWildcard ? own : listening.host, port: listening.port });
}

/** @param isServing false if this node cannot serve the keyspace */
export function viewPeers(
  member: Pick<RedisMember, 'id' | 'members' | 'health' | 'redisAddresses' | 'availability'>,
  keyspace: string,
  isServing: boolean,
): PeerView {
  const { id: self, members, health, availability } = member;
  // A large cluster that has lost only its voters still serves most keys.
  const servesWithoutVoters = isServing && health.problems.includes('no-majority');
  const peerOf = ({ id, name, generation, state, health: theirs }: MemberStatus): Peer => {
    const address = generation === undefined ? undefined : member.redisAddresses.of(id, generation);
    const isCutOff = !servesWithoutVoters && theirs?.problems.includes('no-majority') === true;
    const serves = availability.isServedAt(id, keyspace) ?? !isCutOff;
    return { name, address: parseAddress(address ?? ''), isUp: state !== 'down' && serves };
  };
  return {
    peers: members.filter(({ id }) => id !== self).map(peerOf),
    canJudge:
      availability.isServedAt(self, keyspace) === true ||
      hearsMost(members) ||
      hearsMost(members.filter(({ voter }) => voter)),
  };
}

function hearsMost(members: readonly MemberStatus[]): boolean {
  return 2 * members.filter(({ state }) => state === 'alive').length > members.length;
}
