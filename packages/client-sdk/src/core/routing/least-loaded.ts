/**
 * Steers plain reads and writes away from a slow node, such as one that has just started. Otherwise its requests would
 * fill the client's limit, and delay those for all other nodes. Cassandra's drivers also count the requests in flight.
 */
import type { NodeLoad } from '../transport/session.ts';
import { hedgeDelayMs } from './attempts.ts';

/**
 * If the first node answers slowly, moves the alternative with the fewest requests in flight to the front.
 * @param alternatives the nodes that can coordinate the request as cheaply as the first one
 * @param loadOf returns undefined for a node that has failed, or has no session
 */
export function leastLoadedFirst(
  addresses: readonly string[],
  alternatives: readonly string[],
  loadOf: (address: string) => NodeLoad | undefined,
): readonly string[] {
  let best = addresses[0] ?? '';
  const first = loadOf(best);
  if (first === undefined || first.lastPlainMs <= hedgeDelayMs(first.quickestMs, 0)) return addresses;
  let fewest = first.plainInFlight;
  for (const address of alternatives) {
    const inFlight = loadOf(address)?.plainInFlight ?? Infinity;
    if (inFlight >= fewest) continue;
    best = address;
    fewest = inFlight;
  }
  return [best, ...addresses.filter((address) => address !== best)];
}
