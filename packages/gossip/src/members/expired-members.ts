import type { MemberState } from '../messages/member-state.ts';

/**
 * The last states of members that were down and have been dropped from the table. Such a member may only be cut off, so
 * unlike a tombstone its entry bars no later heartbeat, and its address is still tried. Beyond the capacity the oldest
 * entry is dropped.
 */
export class ExpiredMembers {
  readonly #capacity: number;
  /** The map keeps insertion order, so its first entry is the oldest. */
  readonly #byId = new Map<string, MemberState>();

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#byId.size;
  }

  get(id: string): MemberState | undefined {
    return this.#byId.get(id);
  }

  add(state: MemberState): void {
    this.#byId.set(state.id, state);
    const [oldest] = this.#byId.keys();
    if (oldest !== undefined && this.#byId.size > this.#capacity) this.#byId.delete(oldest);
  }

  delete(id: string): void {
    this.#byId.delete(id);
  }

  /** Returns the states, oldest first. */
  list(): MemberState[] {
    return [...this.#byId.values()];
  }
}
