/**
 * Caches the result of this member's last round for each key, so that the next round can skip the prepare phase. A
 * stale entry is safe: acceptors refuse a proposal that builds on an older value.
 */
import { type Accepted, type Ballot, compareBallots } from '@kv/quorum';
import { decodeRegisterValue, type RegisterValue } from '@kv/wire';

export interface LastRound {
  readonly ballot: Ballot;
  /** Encoded as acceptors store it. Long-lived decoded objects cost the garbage collector more than decoding costs. */
  readonly value: Uint8Array;
  /** The epoch of the topology, which determines whose votes count. */
  readonly epoch: number;
}

export const lastRoundsBytes: number = 32 * 1024 * 1024;
/** Entries are evicted in bulk, because a new iterator of a `Map` first walks past all entries that were deleted at its front. */
const evictedShare = 1 / 64;
/** Larger values are not cached: the prepare phase costs little compared with sending them. */
const maxValueBytes = 16 * 1024;
/** The memory that an entry takes in addition to its key and value. */
const entryOverheadBytes = 512;

export class LastRounds {
  /** Ordered from oldest to newest. */
  readonly #rounds = new Map<string, LastRound>();
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes: number = lastRoundsBytes) {
    this.#maxBytes = maxBytes;
  }

  /** Removes and returns the entry. It is valid for one round, which calls `keep` if it succeeds. */
  take(key: string, epoch: number): Accepted<RegisterValue> | undefined {
    const round = this.#rounds.get(key);
    if (round === undefined) return undefined;
    this.#drop(key, round);
    if (round.epoch !== epoch) return undefined;
    return { ballot: round.ballot, value: decodeRegisterValue(round.value) };
  }

  /** Removes the entry if its ballot is lower than this one. */
  forgetBelow(key: string, ballot: Ballot): void {
    const round = this.#rounds.get(key);
    if (round !== undefined && compareBallots(round.ballot, ballot) < 0) this.#drop(key, round);
  }

  clear(): void {
    this.#rounds.clear();
    this.#bytes = 0;
  }

  keep(key: string, round: LastRound): void {
    if (round.value.length > maxValueBytes) return;
    this.#rounds.set(key, round);
    this.#bytes += entryOverheadBytes + key.length + round.value.length;
    if (this.#bytes <= this.#maxBytes) return;
    for (const [oldest, its] of this.#rounds) {
      if (this.#bytes <= (1 - evictedShare) * this.#maxBytes) return;
      this.#drop(oldest, its);
    }
  }

  #drop(key: string, { value }: LastRound): void {
    this.#rounds.delete(key);
    this.#bytes -= entryOverheadBytes + key.length + value.length;
  }
}
