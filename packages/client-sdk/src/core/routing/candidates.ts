/** Orders the nodes at which a request may be tried. */
import type { Message } from '@kv/wire';
import { isPlain } from '../transport/session.ts';
import type { Sessions } from '../transport/sessions.ts';
import type { Request } from './request.ts';
import type { TopologyView } from './topology-view.ts';

interface CandidateSources {
  readonly topology: () => Pick<TopologyView, 'ownersNow'>;
  readonly sessions: Sessions;
  readonly seeds: readonly string[];
}

/** Returns the addresses that are known now, the best first. */
export function candidatesFor(
  { topology, sessions, seeds }: CandidateSources,
  { to, isPinned }: Pick<Request<unknown>, 'isPinned' | 'to'>,
  message: Message | undefined,
): readonly string[] {
  const { addresses, replicas, byLoad } = topology().ownersNow(to);
  if (isPinned === true && replicas.length > 0) {
    return sessions.bestFirst(sessions.areOutOfReach(replicas) ? [...new Set([...replicas, ...seeds])] : replicas);
  }
  const mayGoByLoad = to.byLoad !== undefined && isPlain(message);
  return sessions.bestFirst(mayGoByLoad ? (byLoad?.(sessions.loadOf) ?? addresses) : addresses);
}
