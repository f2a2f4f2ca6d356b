/**
 * Coordinates scans, page by page. A page reads one partition after the other, until it has enough entries or bytes, or has taken long
 * enough.
 *
 * Each stretch of a partition comes from R owners, which leave out deletions where they can. If only some of the owners send a key, or if
 * they left out different deletions, they are asked again from there on, with deletions. If their answers do not settle a key, the key is
 * read by a get.
 *
 * If a page fails after it has made progress, it ends there, and the next page continues from this place.
 */
import { type AskedQuorum, LatencyTracker, noRepairs, type ReplicaPlan } from '@kv/quorum';
import { encodeScanCursor, type FramePool, maxScanEntries, type ReplicaScan } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { countRequest } from '../../base/count-requests.ts';
import { RequestError } from '../../base/errors.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import { maxTimeoutMs } from '../../base/options.ts';
import type { GetResult } from '../../base/requests.ts';
import type { Watermarks } from '../../replica/ranges/watermarks.ts';
import type { RangeTrees } from '../../replica/trees/range-trees.ts';
import type { Coordinator } from '../coordinator.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import { refuseQuorum } from '../request/request-checks.ts';
import type { RequestContext } from '../request/request-driver.ts';
import { knownKeyspace, PartitionPlans } from '../request/request-plan.ts';
import type { MergedAnswers } from './merge-answers.ts';
import { PartitionScan, type PartitionScanResult, SameCopies } from './partition-scan.ts';
import { type EntryTerms, type PageEntry, scanEntry, stateOf, stateRead } from './scan-entry.ts';
import { planScan, type ScanFailure, type ScanPlan, type ScanRequest, type ScanResult } from './scan-request.ts';

interface ScannerParts extends CoordinatorDependencies, Uses<'timers'> {
  readonly coordinator: Coordinator;
  readonly trees: RangeTrees;
  readonly watermarks: Watermarks;
}
type PageScanParts = ScannerParts & { readonly plans: PartitionPlans; readonly sameCopies: SameCopies };

export type PageResult = ScanResult<PageEntry>;

export class Scanner {
  /** Scans share the budget for stand-ins with all other reads, but have latencies of their own: many keys take longer than one. */
  readonly #parts: PageScanParts;

  constructor(parts: ScannerParts) {
    const latencies = new LatencyTracker();
    this.#parts = { ...parts, latencies, plans: new PartitionPlans(parts), sameCopies: new SameCopies(parts) };
  }

  /** @throws RequestError before anything is sent */
  scan(request: ScanRequest, done: (result: ScanResult) => void): void {
    this.page(request, (result) => {
      done(result.outcome === 'page' ? { ...result, entries: result.entries.map(scanEntry) } : result);
    });
  }

  /** As `scan`. @param pool may give the memory of values, which the caller then gives back */
  page(request: ScanRequest, done: (result: PageResult) => void, pool?: FramePool): void {
    const { ready, topology, clock, clocks, codec, options, deadlineClock } = this.#parts;
    if (!ready()) throw new RequestError('NOT_READY', 'this member is still starting');
    const { timeoutMs = options.requestTimeoutMs, r, level, traceparent } = request;
    const plan = planScan(topology(), request);
    const kind = kindOf(plan.keyspace);
    if (kind === 'strong') refuseQuorum(plan.keyspace.name, { r, level });
    const startedAt = clock.monotonicMs();
    const scan = new PageScan(this.#parts, {
      ...plan,
      ...{ codec, pool, kind, startedAt, traceparent },
      nowMs: kind === 'siblings' ? clocks.offsets.cautiousMs() : deadlineClock(),
      quorum: { name: 'r', number: r, level },
      until: startedAt + Math.min(options.scanPageMs, timeoutMs / 2),
      deadline: startedAt + Math.min(timeoutMs, maxTimeoutMs),
    });
    scan.planOf(plan.partition);
    void scan.run().then((result) => {
      const counter = result.outcome === 'page' ? 'scanPages' : 'scanPagesFailed';
      countRequest(this.#parts, counter, clock.monotonicMs() - startedAt);
      done(result);
    });
  }
}

/** A page that is asked for. `nowMs` is in milliseconds since 1970, all other times are monotonic. */
interface AskedPage
  extends ScanPlan,
    EntryTerms,
    Pick<RequestContext<ReplicaPlan>, 'startedAt' | 'deadline' | 'traceparent'> {
  readonly quorum: AskedQuorum;
  /** After this no further stretch is begun. */
  readonly until: number;
}

/** A stretch is asked for at least so many entries: some of them may be tombstones, which are none for the page. */
const fewestEntries = 16;

/** Small partitions are asked for side by side: one after the other, each would cost a way to its owners and back. */
const maxAtOnce = 16;

/** Answers that need no other member must not keep the event loop for longer. */
const turnMs = 5;

/** Owners note what they passed for a time. Coordinators whose clocks differ a little should name the same one. */
const deadByStepMs = 10_000;

class PageScan {
  readonly #parts: PageScanParts;
  readonly #page: AskedPage;
  /** A page with so many bytes is full. */
  readonly #mostBytes: number;
  readonly #entries: PageEntry[] = [];
  #partition: number;
  /** All up to this key is told. */
  #after: Uint8Array | undefined;
  /** No key before it is left. */
  #from: Uint8Array | undefined;
  #bytes = 0;
  /** How many entries the partition's last stretch had if most of them were tombstones, else 0. */
  #dead = 0;
  /** Whether deletions must be told, since owners differ in them. */
  #isWhole = false;
  /** The first stretches of partitions that are asked for already. */
  readonly #ahead = new Map<number, Promise<PartitionScanResult>>();

  constructor(parts: PageScanParts, page: AskedPage) {
    this.#parts = parts;
    this.#page = page;
    this.#mostBytes = parts.options.scanPageBytes;
    this.#partition = page.partition;
    this.#after = page.after;
  }

  /** To be called once. */
  async run(): Promise<PageResult> {
    const { clock, timers, topology } = this.#parts;
    let turnBegan = clock.monotonicMs();
    try {
      while (this.#partition < this.#page.end && !this.#isFull) {
        const now = clock.monotonicMs();
        if (now >= this.#page.until && this.#hasMoved) break;
        if (now - turnBegan >= turnMs) {
          await new Promise<void>((resume) => void timers.set(0, resume));
          turnBegan = clock.monotonicMs();
        }
        const stretch = await this.#nextStretch();
        const failure = stretch.outcome === 'scanned' ? await this.#take(stretch) : stretch;
        if (failure !== undefined) return this.#hasMoved ? this.#told() : failure;
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      // The topology has changed so that the scan cannot go on. The next request is told why.
      const { epoch } = topology();
      const receipt = { mode: 'strict', epoch, needed: 0, got: 0, replicas: [], repairs: noRepairs } as const;
      if (!this.#hasMoved) return { outcome: 'unavailable', receipt };
    }
    return this.#told();
  }

  /**
   * Who is asked for a partition, by the topology of the moment: a page may outlive one.
   * @throws RequestError when the keyspace was dropped, or has too few replicas by now
   */
  planOf(partition: number): ReplicaPlan {
    const keyspace = knownKeyspace(this.#parts.topology(), this.#page.keyspace.id);
    const { owners, needed } = this.#parts.plans.count(keyspace, partition, this.#page.quorum);
    return { ...owners, needed };
  }

  /** Whether the next page would begin further on. */
  get #hasMoved(): boolean {
    return this.#partition !== this.#page.partition || this.#after !== this.#page.after;
  }

  get #isFull(): boolean {
    const { length } = this.#entries;
    return length >= this.#page.limit || (length > 0 && this.#bytes >= this.#mostBytes);
  }

  /** How many more partitions fit into the page, if they are like those that it has read to their end. */
  get #atOnce(): number {
    const { partition, after, limit } = this.#page;
    const passed = this.#partition - partition - (after === undefined ? 0 : 1);
    const byEntries = (limit - this.#entries.length) / (this.#entries.length + 1);
    const byBytes = (this.#mostBytes - this.#bytes) / (this.#bytes + 1);
    return Math.max(1, Math.min(maxAtOnce, Math.floor(passed * Math.min(byEntries, byBytes))));
  }

  #nextStretch(): Promise<PartitionScanResult> {
    const partition = this.#partition;
    if (this.#after !== undefined || this.#from !== undefined) return this.#scan(partition);
    const end = Math.min(this.#page.end, partition + this.#atOnce);
    for (let next = partition; next < end; next += 1) {
      if (!this.#ahead.has(next)) this.#ahead.set(next, this.#scan(next));
    }
    return this.#ahead.get(partition) as Promise<PartitionScanResult>;
  }

  /** @throws RequestError as `planOf` */
  #scan(partition: number): Promise<PartitionScanResult> {
    const { keyspace, kind, bounds, values, startedAt, deadline, nowMs, traceparent } = this.#page;
    const message: ReplicaScan = {
      type: 'replica-scan',
      partition,
      ...bounds,
      ...(this.#from !== undefined && { gte: this.#from }),
      ...(this.#after !== undefined && { after: this.#after }),
      limit: this.#nextLimit,
      maxBytes: this.#parts.options.scanAnswerBytes,
      // A register and a set tell only with their values what is in them.
      want: values || kind !== 'plain' ? 'value' : 'version',
      ...(!this.#isWhole && { deadBy: nowMs - (nowMs % deadByStepMs) }),
    };
    const planAgain = (): ReplicaPlan => this.planOf(partition);
    const requestContext = {
      keyspaceId: keyspace.id,
      plan: planAgain(),
      planAgain,
      startedAt,
      deadline,
      traceparent,
      nowMs,
    };
    return new Promise((done) => new PartitionScan(this.#parts, requestContext, keyspace, message, done).start());
  }

  /** As any other read of the key, by owners alone. */
  #read(key: Uint8Array): Promise<GetResult> {
    const { coordinator, clock, topology } = this.#parts;
    const { keyspace, quorum, deadline, traceparent } = this.#page;
    const timeoutMs = Math.max(1, deadline - clock.monotonicMs());
    // The keyspace may have been renamed, and another one may have the old name.
    const { name } = knownKeyspace(topology(), keyspace.id);
    const counted = { r: quorum.number, level: quorum.level, sloppy: false };
    const request = { keyspace: name, key, timeoutMs, traceparent, ...counted };
    return new Promise((done, refused) => coordinator.get(request, done, refused));
  }

  /** What the page lacks; behind a stretch that was mostly tombstones, sixteen times as many entries as that had. */
  get #nextLimit(): number {
    return Math.max(fewestEntries, this.#page.limit - this.#entries.length, Math.min(16 * this.#dead, maxScanEntries));
  }

  /** Until the page is full. Waits for nothing but reads of single keys. */
  async #take({ entries, through, differ, doubtful }: MergedAnswers): Promise<ScanFailure | undefined> {
    const had = this.#entries.length;
    for (const entry of entries) {
      if (this.#isFull) return undefined;
      const { key } = entry;
      let state = stateOf(entry, this.#page);
      if (state === 'unsettled') {
        const result = await this.#read(key);
        if (result.outcome === 'absent') state = 'absent';
        else if (result.outcome === 'found' || result.outcome === 'siblings')
          state = stateRead(key, result, this.#page);
        else return result;
      }
      if (state !== 'absent' && !this.#add(state)) return undefined;
      this.#after = key;
    }
    this.#from = doubtful;
    if (differ) {
      this.#isWhole = true;
      // The next stretch then has at least sixteen times `fewestEntries`, with deletions. That usually reaches the next key that owners do
      // not leave out: they send one deletion in 64.
      if (doubtful === undefined) this.#dead = fewestEntries;
      this.#ahead.delete(this.#partition);
      this.#after = through ?? this.#after;
      return undefined;
    }
    const isMostlyDead = 2 * (this.#entries.length - had) < entries.length;
    // If a stretch that told deletions had mostly those, the next one leaves them out again: few entries will do.
    this.#dead = isMostlyDead && !this.#isWhole && through !== undefined ? entries.length : 0;
    this.#isWhole &&= !isMostlyDead;
    this.#after = through;
    if (through === undefined) this.#partition += 1;
    return undefined;
  }

  /** False: there is no room. An entry that is large by itself is the first of its page: alone it fits into a frame. */
  #add(entry: PageEntry): boolean {
    const bytes = entry.key.length + valueBytesOf(entry);
    const fits = this.#entries.length === 0 || bytes <= 2 * this.#mostBytes;
    if (fits) this.#entries.push(entry);
    // An entry that does not fit makes the page full too.
    this.#bytes += bytes;
    return fits;
  }

  #told(): PageResult {
    const { keyspace, filter, end } = this.#page;
    const [entries, after, partition] = [this.#entries, this.#after, this.#partition];
    if (partition >= end) return { outcome: 'page', entries };
    const place = { keyspaceId: keyspace.id, filter, partition };
    return { outcome: 'page', entries, cursor: encodeScanCursor(after === undefined ? place : { ...place, after }) };
  }
}

function valueBytesOf(entry: PageEntry): number {
  if (!('siblings' in entry)) return entry.value?.length ?? 0;
  return entry.siblings?.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) ?? 0;
}
