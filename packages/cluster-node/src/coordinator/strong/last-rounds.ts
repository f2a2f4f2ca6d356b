/**
 * What this member's last rounds for keys came to, so that the next one of a key needs no promises. The acceptors remain the only
 * truth: they refuse what follows from an older value.
 */
import type { Accepted, Ballot } from '@kv/quorum';
import { decodeRegisterValue, type RegisterValue } from '@kv/wire';

export interface LastRound {
  readonly ballot: Ballot;
  /** As acceptors store it: objects that live long cost the collector more than it costs to read them. */
  readonly value: Uint8Array;
  /** Of the topology, which says whose word counts. */
  readonly epoch: number;
}

const maxBytes = 32 * 1024 * 1024;
/** What is larger is not worth its room: next to the value, the promises are little. */
const largestValue = 16 * 1024;
/** That an entry takes beside its key and its value. */
const entryBytes = 512;

export class LastRounds {
  /** The oldest first. */
  readonly #rounds = new Map<string, LastRound>();
  #bytes = 0;

  /** For one round: it is then for that to say what came last. */
  take(key: string, epoch: number): Accepted<RegisterValue> | undefined {
    const round = this.#rounds.get(key);
    if (round === undefined) return undefined;
    this.#drop(key, round);
    if (round.epoch !== epoch) return undefined;
    return { ballot: round.ballot, value: decodeRegisterValue(round.value) };
  }

  clear(): void {
    this.#rounds.clear();
    this.#bytes = 0;
  }

  keep(key: string, round: LastRound): void {
    if (round.value.length > largestValue) return;
    this.#rounds.set(key, round);
    this.#bytes += entryBytes + key.length + round.value.length;
    for (const [oldest, its] of this.#rounds) {
      if (this.#bytes <= maxBytes) return;
      this.#drop(oldest, its);
    }
  }

  #drop(key: string, { value }: LastRound): void {
    this.#rounds.delete(key);
    this.#bytes -= entryBytes + key.length + value.length;
  }
}
