/** The load of each server of a ring, in primaries and in stored copies. */
import type { Copies } from './ring/copies.ts';
import { checkRing, type Ring } from './ring/ring.ts';
import type { Server } from './ring/server.ts';
import { rangeWidth, tokenCount } from './ring/token.ts';

export interface Share {
  readonly server: Server;
  /** The number of partitions (virtual nodes) that the server owns. */
  readonly primaries: number;
  /** The number of partitions of which the server holds a copy. */
  readonly copies: number;
  /** `primaries` and `copies` as fractions of the token space. All copy shares add up to the number of copies per partition. */
  readonly primaryShare: number;
  readonly copyShare: number;
}

/** One share per server, in the order of ids. */
export function shares(ring: Ring, copies: Copies): readonly Share[] {
  checkRing('the first argument', ring);
  const lists = ring.preferenceLists(copies);
  const byId = new Map(
    ring.servers.map((server) => [server.id, { server, primaries: 0, copies: 0, primaryShare: 0, copyShare: 0 }]),
  );
  for (let partition = 0; partition < ring.partitions; partition++) {
    const width = rangeWidth(ring.rangeOf(partition)) / tokenCount;
    const owner = byId.get(ring.ownerOf(partition).id);
    if (owner !== undefined) {
      owner.primaries++;
      owner.primaryShare += width;
    }
    for (const { id } of lists.of(partition)) {
      const holder = byId.get(id);
      if (holder === undefined) continue;
      holder.copies++;
      holder.copyShare += width;
    }
  }
  return [...byId.values()];
}
