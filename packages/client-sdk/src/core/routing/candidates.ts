/** Orders the nodes at which a request may be tried. */
import { chooseReplica } from '@kv/quorum/internal';
import type { Message } from '@kv/wire';
import type { ClientPorts } from '../transport/ports.ts';
import type { Peers } from '../transport/peers.ts';
import { hedgedKindOf } from '../transport/session.ts';
import type { Request } from './request.ts';
import type { TopologyView } from './topology-view.ts';

interface CandidateSources {
  readonly ports: Pick<ClientPorts, 'clock'>;
  readonly topology: () => Pick<TopologyView, 'ownersNow'>;
  readonly peers: Peers;
  readonly seeds: readonly string[];
}

/** Returns the addresses that are known now, the best first. */
export function candidatesFor(
  { ports, topology, peers, seeds }: CandidateSources,
  { to, rules }: Pick<Request<unknown>, 'rules' | 'to'>,
  message: Message | undefined,
): readonly string[] {
  const { addresses, replicas, alternatives = [] } = topology().ownersNow(to);
  if (rules?.isPinned === true && replicas.length > 0) {
    return peers.bestFirst(peers.areOutOfReach(replicas) ? [...new Set([...replicas, ...seeds])] : replicas);
  }
  const kind = hedgedKindOf(message);
  const chosen =
    kind === undefined
      ? undefined
      : chooseReplica(alternatives, (address) => peers.at(address).speedAt(kind), ports.clock.monotonicMs());
  if (chosen === undefined || chosen === addresses[0]) return peers.bestFirst(addresses);
  return peers.bestFirst([chosen, ...addresses.filter((address) => address !== chosen)]);
}
