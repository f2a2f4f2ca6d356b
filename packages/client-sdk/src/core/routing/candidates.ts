/** Orders the nodes at which a request may be tried. */
import type { Message } from '@kv/wire';
import type { ClientPorts } from '../transport/ports.ts';
import { hedgedKindOf } from '../transport/session.ts';
import type { HedgeDependencies } from './hedge.ts';
import type { Request } from './request.ts';

interface CandidateSources extends Pick<HedgeDependencies, 'peers' | 'quick' | 'topology'> {
  readonly ports: Pick<ClientPorts, 'clock'>;
  readonly seeds: readonly string[];
}

/**
 * Returns the addresses that are known now, the best first.
 * @param lacksReplicas true if a node has reached too few replicas. Any other may reach more, even one that is no replica
 */
export function candidatesFor(
  { ports, topology, peers, quick, seeds }: CandidateSources,
  { to, rules }: Pick<Request<unknown>, 'rules' | 'to'>,
  message: Message | undefined,
  lacksReplicas: boolean,
): readonly string[] {
  const { addresses, replicas, alternatives = [] } = topology().ownersNow(to);
  if (rules?.isPinned === true && replicas.length > 0) {
    const others = lacksReplicas ? addresses : peers.areOutOfReach(replicas) ? seeds : [];
    return peers.bestFirst(others.length === 0 ? replicas : [...new Set([...replicas, ...others])]);
  }
  const kind = hedgedKindOf(message);
  const chosen = kind === undefined ? undefined : quick?.choose(peers, alternatives, kind, ports.clock.monotonicMs());
  if (chosen === undefined || chosen === addresses[0]) return peers.bestFirst(addresses);
  return peers.bestFirst([chosen, ...addresses.filter((address) => address !== chosen)]);
}
