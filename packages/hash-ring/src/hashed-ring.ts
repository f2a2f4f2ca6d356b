/**
 * The classical allocator (Karger 1997, Dynamo §4.2). Each server puts `weight × vnodesPerWeight` hashed tokens on the
 * ring, and owns the range that ends at each. A server's tokens depend only on its id and weight, so joins and leaves
 * need no plan, but the ranges are uneven. For clusters, `allocate` balances better with a smaller table.
 */
import { RingError } from './ring/errors.ts';
import { type HashFunction, murmur3 } from './ring/hash.ts';
import { Ring } from './ring/ring.ts';
import { orderedServers, type Server } from './ring/server.ts';
import { hashWith } from './ring/token.ts';

export interface HashedRingOptions {
  readonly servers: readonly Server[];
  /** Virtual nodes of a server of weight 1, default 100. More: shares closer to the weights, and a larger table. */
  readonly vnodesPerWeight?: number;
  readonly hash?: HashFunction;
}

const utf8 = new TextEncoder();
/** The maximum size of a `Map`. */
const maxVnodes = 2 ** 24;

/** The order of the servers does not matter. If two servers hash to the same token, the lower id gets it. */
export function hashedRing(options: HashedRingOptions): Ring {
  const ordered = orderedServers(options?.servers);
  const { vnodesPerWeight = 100, hash = murmur3 } = options;
  if (!(Number.isFinite(vnodesPerWeight) && vnodesPerWeight > 0)) {
    throw new RingError('INVALID_PARTITIONS', `vnodesPerWeight must be a number > 0, got ${String(vnodesPerWeight)}`);
  }
  const ownerByToken = new Map<number, number>();
  ordered.forEach((server, index) => {
    const vnodes = Math.max(1, Math.round(server.weight * vnodesPerWeight));
    if (ownerByToken.size + vnodes > maxVnodes) {
      throw new RingError(
        'INVALID_PARTITIONS',
        `a ring has at most ${maxVnodes} virtual nodes, got ${vnodes} of '${server.id}': lower vnodesPerWeight`,
      );
    }
    for (let vnode = 0; vnode < vnodes; vnode++) {
      const token = hashWith(hash, utf8.encode(`${server.id}#${vnode}`));
      if (!ownerByToken.has(token)) ownerByToken.set(token, index);
    }
  });
  const tokens = Uint32Array.from(ownerByToken.keys()).sort();
  const owners = Uint16Array.from(tokens, (token) => ownerByToken.get(token) ?? 0);
  return new Ring(ordered, owners, tokens);
}
