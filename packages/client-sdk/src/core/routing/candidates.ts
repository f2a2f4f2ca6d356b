/** Orders the nodes at which a request may be tried. */
import type { Message } from '@kv/wire';
import type { ClientPorts } from '../transport/ports.ts';
import { hedgedKindOf } from '../transport/session.ts';
import type { KvError } from '../values/errors.ts';
import type { HedgeDependencies } from './hedge.ts';
import type { Request } from './request.ts';

interface CandidateSources extends Pick<HedgeDependencies, 'peers' | 'quick' | 'topology'> {
  readonly ports: Pick<ClientPorts, 'clock'>;
  readonly seeds: readonly string[];
}

/** Returns the addresses that are known now, the best first. */
export function candidatesFor(
  { ports, topology, peers, quick, seeds }: CandidateSources,
  { to, rules }: Pick<Request<unknown>, 'rules' | 'to'>,
  message: Message | undefined,
  lastError: KvError | undefined,
): readonly string[] {
  const owners = topology().ownersNow(to);
  const { addresses, alternatives = [] } = owners;
  const pinned = rules?.isPinned && quick?.forPinned(peers, owners, seeds, lastError);
  if (pinned) return pinned;
  const kind = hedgedKindOf(message);
  const chosen = kind === undefined ? undefined : quick?.choose(peers, alternatives, kind, ports.clock.monotonicMs());
  if (chosen === undefined || chosen === addresses[0]) return peers.bestFirst(addresses);
  return peers.bestFirst([chosen, ...addresses.filter((address) => address !== chosen)]);
}
