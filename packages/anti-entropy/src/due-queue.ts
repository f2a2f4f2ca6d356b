/** A priority queue by due time. It is a binary heap whose items know their index, so that any item can be removed. */

export interface Due {
  /** Must not change while the item is in a queue. */
  dueAt: number;
  /** The item's index in its queue. Only the queue may set it. */
  index: number | undefined;
}

export class DueQueue<Item extends Due> {
  readonly #items: Item[] = [];

  get first(): Item | undefined {
    return this.#items[0];
  }

  /** The item must not be in a queue. Takes logarithmic time, as `remove` does. */
  add(item: Item): void {
    this.#items.push(item);
    this.#rise(item, this.#items.length - 1);
  }

  /** Does nothing for an item that is in no queue. The item must not be in another queue. */
  remove(item: Item): void {
    const { index } = item;
    const last = this.#items.at(-1);
    if (index === undefined || last === undefined) return;
    item.index = undefined;
    this.#items.pop();
    if (last === item) return;
    if (last.dueAt < item.dueAt) this.#rise(last, index);
    else this.#sink(last, index);
  }

  #rise(item: Item, from: number): void {
    let index = from;
    while (index > 0) {
      const above = (index - 1) >> 1;
      const parent = this.#items[above];
      if (parent === undefined || parent.dueAt <= item.dueAt) break;
      this.#put(parent, index);
      index = above;
    }
    this.#put(item, index);
  }

  #sink(item: Item, from: number): void {
    let index = from;
    for (;;) {
      const child = this.#earlierChild(index);
      if (child === undefined || item.dueAt <= child.item.dueAt) break;
      this.#put(child.item, index);
      index = child.index;
    }
    this.#put(item, index);
  }

  #earlierChild(index: number): { readonly item: Item; readonly index: number } | undefined {
    const left = 2 * index + 1;
    const [a, b] = [this.#items[left], this.#items[left + 1]];
    if (a === undefined) return undefined;
    return b === undefined || a.dueAt <= b.dueAt ? { item: a, index: left } : { item: b, index: left + 1 };
  }

  #put(item: Item, index: number): void {
    this.#items[index] = item;
    item.index = index;
  }
}
