/**
 * Steers plain reads and writes away from a slow node, such as one that has just started. Otherwise its requests would
 * fill the client's limit, and delay those for all other nodes.
 */
import type { NodeLoad } from '../transport/session.ts';
import { hedgeDelayMs } from './attempts.ts';

/**
 * If the first node answers slowly, moves the alternative with the lowest cost to the front.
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
  if (first === undefined || first.peakPlainMs <= hedgeDelayMs(first.quickestMs, 0)) return addresses;
  let lowest = costOf(first);
  for (const address of alternatives) {
    const cost = costOf(loadOf(address));
    if (cost >= lowest) continue;
    best = address;
    lowest = cost;
  }
  return [best, ...addresses.filter((address) => address !== best)];
}

/**
 * By the count alone, a node that takes seconds would hold as many requests as the others. A node without requests costs
 * nothing, so it gets one, which renews its latency.
 */
function costOf(load: NodeLoad | undefined): number {
  if (load === undefined) return Infinity;
  // A node that has not answered yet, or has just frozen, would otherwise get all requests.
  const latencyMs = Math.max(load.peakPlainMs, hedgeDelayMs(load.quickestMs, 0));
  return load.plainInFlight * latencyMs;
}
