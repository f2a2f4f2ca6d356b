/**
 * Runs the gets of one page. An expired value of a strong keyspace needs a round that deletes it, so that it is gone for all readers. Once
 * the page has met such a value, the rounds for further ones run side by side, ahead of the page. Other gets wait until the page needs
 * them, because their values could fill the memory.
 */
import type { GetResult } from '../../base/requests.ts';
import type { MergedEntry } from './merge-answers.ts';

/** This many rounds share the syncs of the owners. More would only delay other requests. */
const maxAhead = 64;

export class KeyReads {
  readonly #read: (entry: MergedEntry) => Promise<GetResult>;
  readonly #hasExpired: (entry: MergedEntry) => boolean;
  /** The stretches that the page will take, each with the index of its first entry that was not examined. */
  readonly #expected = new Map<readonly MergedEntry[], number>();
  readonly #begun = new Map<MergedEntry, Promise<GetResult>>();
  #running = 0;
  #state: 'none-expired' | 'reading-ahead' | 'stopped' = 'none-expired';

  constructor(read: (entry: MergedEntry) => Promise<GetResult>, hasExpired: (entry: MergedEntry) => boolean) {
    this.#read = read;
    this.#hasExpired = hasExpired;
  }

  /** Notes that the page will probably take these entries. */
  expect(entries: readonly MergedEntry[]): void {
    if (!this.#expected.has(entries)) this.#expected.set(entries, 0);
    this.#readAhead();
  }

  /** Notes that the page has passed these entries. */
  forget(entries: readonly MergedEntry[]): void {
    this.#expected.delete(entries);
    if (this.#begun.size > 0) for (const entry of entries) this.#begun.delete(entry);
  }

  /** Rejects with a RequestError if the get is refused. */
  resultOf(entry: MergedEntry): Promise<GetResult> {
    const result = this.#begun.get(entry) ?? this.#begin(entry);
    if (this.#state === 'none-expired' && this.#hasExpired(entry)) this.#state = 'reading-ahead';
    this.#readAhead();
    return result;
  }

  /** Begins no further get ahead of the page. */
  stop(): void {
    this.#state = 'stopped';
  }

  #readAhead(): void {
    if (this.#state !== 'reading-ahead') return;
    for (const [entries, first] of this.#expected) {
      let at = first;
      for (; at < entries.length && this.#running < maxAhead; at += 1) {
        const entry = entries[at] as MergedEntry;
        if (!this.#begun.has(entry) && this.#hasExpired(entry)) void this.#begin(entry);
      }
      this.#expected.set(entries, at);
      if (at < entries.length) return;
    }
  }

  #begin(entry: MergedEntry): Promise<GetResult> {
    const result = this.#read(entry);
    this.#begun.set(entry, result);
    this.#running += 1;
    // After a failure, the page ends at that key at the latest.
    const ended = (hasFailed: boolean): void => {
      this.#running -= 1;
      if (hasFailed) this.stop();
      else this.#readAhead();
    };
    result.then(
      ({ outcome }) => ended(outcome !== 'absent' && outcome !== 'found'),
      () => ended(true),
    );
    return result;
  }
}
