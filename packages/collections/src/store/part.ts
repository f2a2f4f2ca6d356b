/** A database consists of named parts: collections, counters and queues. */
import type { Attempt } from './attempt.ts';
import type { CatalogPart } from './catalog.ts';
import type { Store } from './store.ts';

/** The declaration of one collection, set of counters or queue. Only `openDatabase` uses its members. */
export interface Part<Calls = unknown, TransactionCalls = unknown> {
  /** Returns the entry of this part in the catalog. */
  declare(name: string, stored: CatalogPart | undefined): CatalogPart;
  open(store: Store, name: string): OpenPart<Calls, TransactionCalls>;
}

export interface OpenPart<Calls = unknown, TransactionCalls = unknown> {
  readonly calls: Calls;
  within(attempt: Attempt): TransactionCalls;
  ready?(): Promise<void>;
  verify?(): Promise<Problem[]>;
  repair?(): Promise<RepairReport>;
  dropIndex?(index: string): Promise<boolean>;
  /** Resolves when its work in the background has ended. It is called after the store has closed. */
  ended?(): Promise<unknown>;
}

/** A difference between a record and an index. */
export interface Problem {
  /**
   * - `missing`: the index lacks the entry of the record.
   * - `stray`: the index has an entry that the record does not match.
   * - `unreadable`: the record does not fit the declaration.
   */
  readonly type: 'missing' | 'stray' | 'unreadable';
  readonly collection: string;
  readonly id: string;
  readonly index?: string;
  /** With `missing`: the record that has the same values in this unique index, and holds the entry. */
  readonly duplicateOf?: string;
}

export interface RepairReport {
  /** The number of index entries that this call has written or removed. */
  readonly repaired: number;
  /** The records that are unreadable or duplicates. Change or delete them, and repair again. */
  readonly remaining: Problem[];
}
