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
  /**
   * The number of virtual nodes of a server of weight 1; default 100. A higher number brings the shares closer to the weights,
   * but enlarges the table. This option suits weights of about 1 to 100: larger weights make a huge table, and smaller weights
   * get too few virtual nodes for their share.
   */
  readonly vnodesPerWeight?: number;
  /**
   * In place of `vnodesPerWeight`: virtual nodes of a server of average weight. Only the ratios of the weights matter then,
   * so they may be bytes or fractions. But a change of the average also moves some keys between the other servers.
   */
  readonly vnodesPerServer?: number;
  /** The hash function for the virtual nodes, and for the keys passed to `serverOf`. */
  readonly hash?: HashFunction;
}

const utf8 = /* @__PURE__ */ new TextEncoder();
/** A `Map` cannot hold more entries than this. */
const maxVnodes = 2 ** 24;

/** The order of the servers does not matter. If two servers hash to the same token, the lower id gets it. */
export function hashedRing(options: HashedRingOptions): Ring {
  const servers = orderedServers(options?.servers);
  const { hash = murmur3 } = options;
  const vnodes = exactVnodes(servers, options).map((exact) => Math.max(1, Math.round(exact)));
  const total = vnodes.reduce((sum, count) => sum + count, 0);
  if (total > maxVnodes) {
    const advice = 'ask for fewer, or make the weights relative with vnodesPerServer: 100';
    throw new RingError(
      'INVALID_PARTITIONS',
      `a ring must have at most ${maxVnodes} virtual nodes, got ${total}: ${advice}`,
    );
  }
  const ownerByToken = new Map<number, number>();
  servers.forEach(({ id }, index) => {
    for (let vnode = 0; vnode < (vnodes[index] ?? 0); vnode++) {
      const token = vnodeToken(hash, id, vnode);
      if (!ownerByToken.has(token)) ownerByToken.set(token, index);
    }
  });
  const tokens = Uint32Array.from(ownerByToken.keys()).sort();
  const owners = Uint16Array.from(tokens, (token) => ownerByToken.get(token) ?? 0);
  return new Ring(servers, owners, tokens, hash);
}

export function vnodeToken(hash: HashFunction, id: string, vnode: number): number {
  return hashWith(hash, utf8.encode(`${id}#${vnode}`));
}

function exactVnodes(servers: readonly Server[], options: HashedRingOptions): number[] {
  const { vnodesPerWeight = 100, vnodesPerServer } = options;
  if (vnodesPerServer === undefined) {
    checkVnodes('vnodesPerWeight', vnodesPerWeight);
    return servers.map(({ weight }) => weight * vnodesPerWeight);
  }
  checkVnodes('vnodesPerServer', vnodesPerServer);
  if (options.vnodesPerWeight !== undefined) {
    throw new RingError('INVALID_PARTITIONS', 'only one of vnodesPerWeight and vnodesPerServer must be set, got both');
  }
  // Dividing by the largest weight keeps the sum finite, and makes equal weights exactly 1.
  const largest = servers.reduce((most, { weight }) => Math.max(most, weight), 0);
  const ratios = servers.map(({ weight }) => weight / largest);
  const average = ratios.reduce((sum, ratio) => sum + ratio, 0) / servers.length;
  return ratios.map((ratio) => (ratio / average) * vnodesPerServer);
}

function checkVnodes(name: string, count: number): void {
  if (Number.isFinite(count) && count > 0) return;
  throw new RingError('INVALID_PARTITIONS', `${name} must be a number > 0, got ${String(count)}`);
}
