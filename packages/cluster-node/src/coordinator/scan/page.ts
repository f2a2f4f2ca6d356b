/** Collects the entries of one page, until it reaches its limit of entries or bytes. */
import type { ReplicaPlan, RequestedQuorum } from '@kv/quorum';
import type { Uses } from '../../base/basics.ts';
import { bytesOf } from '../../base/count-requests.ts';
import { plainLength, type StoredRecord } from '../../base/record.ts';
import type { GetResult } from '../../base/requests.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Coordinator } from '../coordinator.ts';
import type { RequestContext } from '../request/request-driver.ts';
import { knownKeyspace } from '../request/request-plan.ts';
import { KeyReads } from './key-reads.ts';
import type { MergedEntry } from './merge-answers.ts';
import { type EntryOptions, isExpiredRegister, type PageEntry, stateOf, stateRead } from './scan-entry.ts';
import type { ScanFailure, ScanPlan } from './scan-request.ts';

/** The request for one page. `nowMs` is in milliseconds since 1970; all other times are monotonic. */
export interface PageRequest
  extends ScanPlan,
    EntryOptions,
    Pick<RequestContext<ReplicaPlan>, 'startedAt' | 'deadline' | 'origin'> {
  readonly quorum: RequestedQuorum;
  readonly canFailOver?: boolean | undefined;
  /** No new stretch starts after this time. */
  readonly until: number;
}

export interface PageParts extends Uses<'clock' | 'options'> {
  readonly coordinator: Coordinator;
  readonly topology: () => PlacedTopology;
}

/** Decides which stretches a page reads, and in which order it takes their entries. */
export interface Walk {
  /** True once no key remains. */
  readonly isOver: boolean;
  /**
   * True if the next stretch is already read. The page takes it even after `until`, so that the next page need not read
   * it again.
   */
  readonly hasStretch?: boolean;
  /** Reads some stretches, or takes entries. @throws RequestError if the topology no longer allows the scan */
  step(): Promise<ScanFailure | undefined>;
}

/** `all`: the page has taken all entries. `full`: it has no space for the rest. */
type Taken = { readonly outcome: 'all'; readonly isMostlyDead: boolean } | { readonly outcome: 'full' } | ScanFailure;

export class Page {
  readonly request: PageRequest;
  readonly entries: PageEntry[] = [];
  /** The position of the next page, as in its cursor. */
  partition: number;
  after: Uint8Array | undefined;
  readonly reads: KeyReads = new KeyReads(
    (entry) => this.#read(entry),
    (entry) => isExpiredRegister(entry, this.request),
  );
  readonly #parts: PageParts;
  /** A page with this many bytes is full. */
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(parts: PageParts, request: PageRequest) {
    this.#parts = parts;
    this.request = request;
    this.#maxBytes = parts.options.scanPageBytes;
    this.partition = request.partition;
    this.after = request.after;
  }

  /** True if the cursor has advanced. */
  get hasProgressed(): boolean {
    return this.partition !== this.request.partition || this.after !== this.request.after;
  }

  get isFull(): boolean {
    return this.room <= 0 || (this.entries.length > 0 && this.#bytes >= this.#maxBytes);
  }

  /** The size of the keys and the uncompressed values. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The page is full after this many more {@link bytes}. */
  get bytesLeft(): number {
    return this.#maxBytes - this.#bytes;
  }

  /** The number of entries that the page still needs. */
  get room(): number {
    return this.request.limit - this.entries.length;
  }

  /** How many times the entries collected so far would fit into the remaining space of the page. */
  get timesLeft(): number {
    return Math.min(this.room / (this.entries.length + 1), this.bytesLeft / (this.#bytes + 1));
  }

  /** Adds the live keys among these entries until the page is full. If the owners' answers do not settle a key, a get reads it. */
  async take(entries: readonly MergedEntry[]): Promise<Taken> {
    const had = this.entries.length;
    this.reads.expect(entries);
    for (const entry of entries) {
      if (this.isFull) return { outcome: 'full' };
      const { key } = entry;
      let state = stateOf(entry, this.request);
      if (state === 'unsettled') {
        const result = await this.reads.resultOf(entry);
        if (result.outcome === 'absent') state = 'absent';
        else if (result.outcome === 'found' || result.outcome === 'siblings')
          state = stateRead(key, result, this.request);
        else return result;
      }
      if (state !== 'absent' && !this.#add(state)) return { outcome: 'full' };
      this.after = key;
    }
    this.reads.forget(entries);
    return { outcome: 'all', isMostlyDead: 2 * (this.entries.length - had) < entries.length };
  }

  /** Reads one key with an ordinary strict get. */
  async #read(entry: MergedEntry): Promise<GetResult> {
    const { coordinator, clock, topology } = this.#parts;
    const { keyspace, quorum, deadline, origin, codecs } = this.request;
    const timeoutMs = Math.max(1, deadline - clock.monotonicMs());
    // The keyspace may have been renamed, and another one may have the old name.
    const { name } = knownKeyspace(topology(), keyspace.id);
    const counted = { r: quorum.number, level: quorum.level, sloppy: false };
    const request = { keyspace: name, key: entry.key, timeoutMs, codecs, ...origin, ...counted };
    const get = isExpiredRegister(entry, this.request) ? 'getExpired' : 'get';
    return await new Promise((done, refused) => coordinator[get](request, done, refused));
  }

  /**
   * Returns false if the entry does not fit. A very large entry is added only to an empty page, so that the page fits into a
   * frame.
   */
  #add(entry: PageEntry): boolean {
    const bytes = entry.key.length + valueBytesOf(entry);
    const fits = this.entries.length === 0 || bytes <= 2 * this.#maxBytes;
    if (fits) this.entries.push(entry);
    // An entry that does not fit also marks the page as full.
    this.#bytes += bytes;
    return fits;
  }
}

function valueBytesOf(entry: PageEntry): number {
  if ('meta' in entry) return entry.value === undefined ? 0 : plainLength(entry as StoredRecord);
  return bytesOf(entry.siblings ?? [entry]);
}
