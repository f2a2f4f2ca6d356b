/** Orders the nodes at which a request may be tried. */
import { chooseReplica } from '@kv/quorum/internal';
import type { Message } from '@kv/wire';
import type { ClientPorts } from '../transport/ports.ts';
import { hedgedKindOf } from '../transport/session.ts';
import type { Sessions } from '../transport/sessions.ts';
import type { Request } from './request.ts';
import type { TopologyView } from './topology-view.ts';

interface CandidateSources {
  readonly ports: Pick<ClientPorts, 'clock'>;
  readonly topology: () => Pick<TopologyView, 'ownersNow'>;
  readonly sessions: Sessions;
  readonly seeds: readonly string[];
}

/** Returns the addresses that are known now, the best first. */
export function candidatesFor(
  { ports, topology, sessions, seeds }: CandidateSources,
  { to, isPinned }: Pick<Request<unknown>, 'isPinned' | 'to'>,
  message: Message | undefined,
): readonly string[] {
  const { addresses, replicas, alternatives = [] } = topology().ownersNow(to);
  if (isPinned === true && replicas.length > 0) {
    return sessions.bestFirst(sessions.areOutOfReach(replicas) ? [...new Set([...replicas, ...seeds])] : replicas);
  }
  const kind = hedgedKindOf(message);
  const chosen =
    kind === undefined
      ? undefined
      : chooseReplica(alternatives, (address) => sessions.speedOf(address, kind), ports.clock.monotonicMs());
  if (chosen === undefined || chosen === addresses[0]) return sessions.bestFirst(addresses);
  return sessions.bestFirst([chosen, ...addresses.filter((address) => address !== chosen)]);
}
