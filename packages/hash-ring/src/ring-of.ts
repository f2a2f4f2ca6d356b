/** Restores a stored ring. */
import { vnodeToken } from './hashed-ring.ts';
import { hashedTokensOf } from './hashed-tokens.ts';
import { wrongType } from './ring/arguments.ts';
import { RingError } from './ring/errors.ts';
import type { HashFunction } from './ring/hash.ts';
import { checkPartitions, Ring, type StoredRing } from './ring/ring.ts';
import { orderedServers, type Server } from './ring/server.ts';

/**
 * Restores a ring of either kind exactly, from its parsed JSON.
 * @param hash the custom hash function, if the ring was made with one
 */
export function ringOf(stored: StoredRing, hash?: HashFunction): Ring;
/**
 * Makes a ring from an owner table: for each partition an index into `servers`, in the order given. The table lacks the
 * tokens of a hashed ring. They are found again if the ring has the default hash and is not tiny. Any other table gives
 * equal partitions.
 */
export function ringOf(servers: readonly Server[], owners: ArrayLike<number>): Ring;
export function ringOf(first: StoredRing | readonly Server[], second?: HashFunction | ArrayLike<number>): Ring {
  if (typeof first === 'string') throw wrongType('a stored ring must be parsed with JSON.parse', first);
  if (typeof first === 'object' && first !== null && !Array.isArray(first)) {
    return restore(first as StoredRing, second as HashFunction | undefined);
  }
  const { servers, owners } = orderedTable(first as readonly Server[], second as ArrayLike<number>);
  const tokens = hashedTokensOf(servers, owners);
  return tokens === undefined ? equalRing(servers, owners) : new Ring(servers, owners, tokens);
}

function restore(stored: StoredRing, hash: HashFunction | undefined): Ring {
  const { kind, customHash = false } = stored;
  if (kind !== 'equal' && kind !== 'hashed') {
    throw wrongType("a stored ring must be the parsed JSON of a ring, with the kind 'equal' or 'hashed'", kind);
  }
  const { servers, owners } = orderedTable(stored.servers, stored.owners);
  const { partitions = owners.length } = stored;
  if (partitions !== owners.length) {
    throw new RingError(
      'INVALID_OWNERS',
      `owners must have one entry for each of the ${String(partitions)} partitions, got ${owners.length}`,
    );
  }
  if (customHash && typeof hash !== 'function') {
    throw wrongType('this ring was made with a custom hash, which must be the second argument', hash);
  }
  if (kind === 'equal') return equalRing(servers, owners);
  const tokens = checkedTokens(stored.tokens, partitions);
  if (!customHash || hash === undefined) return new Ring(servers, owners, tokens);
  // A different hash would send keys to other servers. To detect that, check that each server's first virtual node is among the
  // tokens.
  const known = new Set(tokens);
  if (servers.every(({ id }) => known.has(vnodeToken(hash, id, 0)))) return new Ring(servers, owners, tokens, hash);
  throw new RingError('INVALID_ARGUMENT', 'this ring was made with another hash than the second argument');
}

function equalRing(servers: readonly Server[], owners: Uint16Array): Ring {
  checkPartitions(owners.length);
  return new Ring(servers, owners);
}

/** Sorts the servers by id, and renumbers the owners to match. */
function orderedTable(
  servers: readonly Server[],
  table: ArrayLike<number>,
): { readonly servers: readonly Server[]; readonly owners: Uint16Array } {
  // JSON writes a typed array as an object with the keys 0, 1, 2 and so on, without a length.
  const length = table?.length ?? (typeof table?.[0] === 'number' ? Object.keys(table).length : undefined);
  if (typeof length !== 'number') throw wrongType('owners must be an array', table, 'INVALID_OWNERS');
  if (length === 0) checkPartitions(length);
  const ordered = orderedServers(servers);
  const indexes = indexesIn(ordered, servers);
  const owners = new Uint16Array(length);
  for (let partition = 0; partition < length; partition++) {
    const index = indexes[table[partition] ?? -1];
    if (index === undefined) {
      throw new RingError(
        'INVALID_OWNERS',
        `owner of partition ${partition} must be 0 to ${servers.length - 1}, got ${String(table[partition])}`,
      );
    }
    owners[partition] = index;
  }
  return { servers: ordered, owners };
}

/** Returns each server's index in `ordered`. The servers of a stored ring are usually sorted already. */
function indexesIn(ordered: readonly Server[], servers: readonly Server[]): (number | undefined)[] {
  if (servers.every(({ id }, index) => id === ordered[index]?.id)) return [...servers.keys()];
  const indexById = new Map(ordered.map(({ id }, index) => [id, index]));
  return servers.map(({ id }) => indexById.get(id));
}

function checkedTokens(given: ArrayLike<number> | undefined, partitions: number): Uint32Array {
  const tokens = Uint32Array.from({ length: partitions }, (_, index) => Number(given?.[index]));
  const isInPlace = (token: number, index: number): boolean =>
    token === given?.[index] && token > (tokens[index - 1] ?? -1);
  if (given?.length === partitions && tokens.every(isInPlace)) return tokens;
  throw new RingError(
    'INVALID_PARTITIONS',
    `a hashed ring of ${partitions} partitions must have ${partitions} ascending tokens`,
  );
}
