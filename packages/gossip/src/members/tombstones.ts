import type { ForgottenMember } from '../api/gossiper-options.ts';
import type { MemberState } from '../messages/member-state.ts';

export interface MemberTombstone extends ForgottenMember {
  /** The member's final state, kept for peers that missed the leave; null if the member was removed by `forget`. */
  readonly leftState: MemberState | null;
}

/**
 * The members that must not come back, and up to which generation. Without a tombstone, a removed member would be
 * learned again from the next peer that still has it. Beyond the capacity the oldest tombstone is dropped.
 */
export class Tombstones {
  readonly #capacity: number;
  /** The map keeps insertion order, so its first entry is the oldest. */
  readonly #byId = new Map<string, MemberTombstone>();

  constructor(capacity: number, forgotten: readonly ForgottenMember[]) {
    this.#capacity = capacity;
    for (const { id, generation } of forgotten) this.add({ id, generation, leftState: null });
  }

  get(id: string): MemberTombstone | undefined {
    return this.#byId.get(id);
  }

  /** A tombstone never replaces one of a higher generation. */
  add(tombstone: MemberTombstone): void {
    const earlier = this.#byId.get(tombstone.id);
    if (earlier !== undefined && earlier.generation > tombstone.generation) return;
    this.#byId.delete(tombstone.id);
    this.#byId.set(tombstone.id, tombstone);
    const [oldest] = this.#byId.keys();
    if (oldest !== undefined && this.#byId.size > this.#capacity) this.#byId.delete(oldest);
  }

  /** Call this when the member is back with a higher generation. */
  delete(id: string): void {
    this.#byId.delete(id);
  }

  list(): ForgottenMember[] {
    return [...this.#byId.values()].map(({ id, generation }) => ({ id, generation }));
  }
}
