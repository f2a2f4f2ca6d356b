/**
 * A queue in which flows take turns, so that a flow with many items does not delay one with few. Flows form a tree:
 * the turns go round the first numbers of the flows, those of one number go round the second numbers, and so on. The
 * items of one flow keep their order.
 */

/** Identifies the owner of an item, from the widest group to the narrowest: for example a customer, then a connection. */
export type Flow = readonly number[];

export class FairQueue<Item> {
  size = 0;
  /** The branches that have items, in the order of their turns. The key `undefined` holds the items whose flow ends at this level. */
  readonly #branches: Map<number | undefined, FairQueue<Item> | Fifo<Item>> = new Map();

  /** @param depth how many numbers of the flow lead to this queue */
  push(item: Item, flow: Flow | undefined, depth = 0): void {
    const key = flow?.[depth];
    let branch = this.#branches.get(key);
    if (branch === undefined) this.#branches.set(key, (branch = key === undefined ? new Fifo() : new FairQueue()));
    branch.push(item, flow, depth + 1);
    this.size++;
  }

  /** Removes and returns the next item. The queue must not be empty. */
  shift(): Item {
    const branches = this.#branches;
    const key = branches.keys().next().value;
    const branch = branches.get(key) as FairQueue<Item> | Fifo<Item>;
    const item = branch.shift();
    this.size--;
    if (branch.size > 0 && branches.size === 1) return item;
    branches.delete(key);
    if (branch.size > 0) branches.set(key, branch);
    return item;
  }

  /** True if one more item would keep the flow within its equal share of `places`. */
  isWithinShare(flow: Flow | undefined, places: number, depth = 0): boolean {
    const branch = this.#branches.get(flow?.[depth]);
    const share = places / (this.#branches.size + (branch === undefined ? 1 : 0));
    if (branch instanceof FairQueue) return branch.isWithinShare(flow, share, depth + 1);
    return (branch?.size ?? 0) + 1 <= share;
  }
}

interface Link<Item> {
  readonly item: Item;
  next: Link<Item> | undefined;
}

class Fifo<Item> {
  size = 0;
  #first: Link<Item> | undefined;
  #last: Link<Item> | undefined;

  push(item: Item): void {
    const link = { item, next: undefined };
    if (this.size++ === 0) this.#first = link;
    else (this.#last as Link<Item>).next = link;
    this.#last = link;
  }

  shift(): Item {
    const { item, next } = this.#first as Link<Item>;
    this.#first = next;
    this.size--;
    return item;
  }
}
