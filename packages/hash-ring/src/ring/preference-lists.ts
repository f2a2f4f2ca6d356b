/** The preference list of every partition of a ring, for one count of copies: computed once, then looked up. */
import { checkedNumber } from './arguments.ts';
import { distinctClockwise, holdersOf, type Owners } from './clockwise-walk.ts';
import { RingError } from './errors.ts';
import type { Server } from './server.ts';
import type { SpreadRule } from './spread-rule.ts';

export class PreferenceLists {
  readonly #servers: readonly Server[];
  readonly #owners: Owners;
  readonly #lists: readonly (readonly Server[])[];

  constructor(servers: readonly Server[], owners: Owners, rule: SpreadRule) {
    this.#servers = servers;
    this.#owners = owners;
    let list: readonly Server[] = [];
    this.#lists = Array.from({ length: owners.length }, (_, partition) => {
      // Adjacent partitions with the same owner have the same list. Splitting partitions creates long runs of them.
      if (partition > 0 && owners[partition] === owners[partition - 1]) return list;
      return (list = Object.freeze(holdersOf(owners, partition, rule).map((index) => serverAt(servers, index))));
    });
  }

  /**
   * Returns a frozen list of the distinct servers that hold the partition: the owner first (unless its data centre holds no
   * copies), then servers in clockwise order, spread evenly over racks. The list is shorter than requested if there are too few
   * servers.
   */
  of(partition: number): readonly Server[] {
    const list = this.#lists[partition];
    if (typeof list !== 'object') {
      throw new RingError('OUT_OF_RANGE', `partition must be 0 to ${this.#lists.length - 1}, got ${String(partition)}`);
    }
    return list;
  }

  /** Lazily yields the servers outside the preference list, in clockwise order. They stand in for listed servers that are down. */
  *fallbacks(partition: number): Generator<Server, void, undefined> {
    const list = this.of(partition);
    for (const index of distinctClockwise(
      this.#owners,
      checkedNumber('a partition', partition),
      this.#servers.length,
    )) {
      const server = serverAt(this.#servers, index);
      if (!list.includes(server)) yield server;
    }
  }
}

/**
 * Returns the server at an index from an owner table. The table was validated when its ring was made, so the error is only a
 * safeguard.
 */
export function serverAt(servers: readonly Server[], index: number): Server {
  const server = servers[index];
  if (server === undefined)
    throw new RingError('OUT_OF_RANGE', `server must be 0 to ${servers.length - 1}, got ${index}`);
  return server;
}
