/** What the bench asks of every system, through the client that a program would use. */

/** How many copies a read compares: one, or a majority. */
export type ReadLevel = 'one' | 'quorum';

/** A number for each caller, from 0: where a client needs a connection for each, it chooses by this. */
export type Caller = number;

export type Entry = readonly [key: string, value: Buffer];

export interface Client {
  /** What was asked of the system, and what its acknowledgements mean, for the report. */
  readonly options: string;
  /** Resolves when two of the three nodes have the value. */
  put(caller: Caller, key: string, value: Buffer): Promise<unknown>;
  /** Stores new keys on all three nodes, so that a read of any one copy finds them. Without it, the bench loads with `put`. */
  insert?(entries: readonly Entry[]): Promise<unknown>;
  get(caller: Caller, key: string, level: ReadLevel): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

/** Whatever a system returns for a write, to be shown to it at the next one. */
export type Version = string | undefined;

/** A client of a system that also has linearizable changes and ordered scans. */
export interface OrderedClient extends Client {
  strongPut(caller: Caller, key: string, value: Buffer): Promise<unknown>;
  /** Writes only if the key still has the version. @throws if it has another one */
  compareAndSet(caller: Caller, key: string, value: Buffer, version: Version): Promise<Version>;
  /** Adds one to a counter. @returns whether it was applied; `undefined` if nobody knows */
  increment(key: string): Promise<boolean | undefined>;
  /** Reads two counters, and moves 1 between them in one step. @returns false if one of them had changed meanwhile */
  transfer(from: string, to: string): Promise<boolean>;
  /** Writes a row and adds one to a counter, in one step without checks. Absent if the system cannot add. */
  saveAndCount?(row: string, counter: string): Promise<unknown>;
  readCounter(key: string): Promise<number>;
  /** Reads up to `count` entries of a group from the key on. @returns how many */
  readPage(group: string, from: string, count: number): Promise<number>;
}

/** The calls on many keys, in a keyspace or a table of its own. Each write is durable on two of the three nodes. */
export interface BulkClient {
  readonly options: string;
  /** @returns how many of the keys have a value */
  getMany(keys: readonly string[]): Promise<number>;
  /** Inserts or replaces the entries, whose keys must differ. */
  setMany(entries: readonly Entry[]): Promise<unknown>;
  /** Stores new keys in the fastest way that the system offers. */
  load(entries: Iterable<Entry>): Promise<unknown>;
  /** @returns how many keys it has deleted */
  deletePrefix(prefix: string): Promise<number>;
  /** Reads the first entries of a prefix, in the order of their keys. @returns how many */
  readFirst(prefix: string, count: number): Promise<number>;
  close(): Promise<void>;
}
