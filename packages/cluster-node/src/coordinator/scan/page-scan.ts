/**
 * Coordinates scans, page by page. A page reads stretches of keys from their owners, until it reaches its limit of
 * entries, bytes or time. If it fails after it has made progress, it ends there, and the next page continues from that
 * point.
 */
import type { FramePool } from '@kv/wire';
import { crc32, defaultFounding } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { countPage } from '../../base/count-requests.ts';
import { RequestError } from '../../base/errors.ts';
import type { IsGone } from '../../base/forget-members.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import { MemberSpeeds } from '../../base/member-speeds.ts';
import { maxTimeoutMs } from '../../base/options.ts';
import { partitioningOf } from '../../base/partitioning.ts';
import { originOf } from '../../base/tenants.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import { decodeOrFail, unavailableAt } from '../request/get-result.ts';
import { refuseQuorum } from '../request/request-checks.ts';
import { PartitionPlans } from '../request/request-plan.ts';
import { ReadAheadLimit } from './read-ahead-limit.ts';
import { MemberWalk } from './member-walk.ts';
import { Page, type PageParts, type Walk } from './page.ts';
import { PartitionWalk } from './partition-walk.ts';
import { type PageEntry, scanEntry, unpacked } from './scan-entry.ts';
import { planScan, type ScanRequest, type ScanResult } from './scan-request.ts';
import { StretchReader, type StretchReaderParts } from './stretch-reader.ts';
import { TreeShortcut, type TreeShortcutParts } from './tree-shortcut.ts';

type ScannerParts = CoordinatorDependencies & PageParts & TreeShortcutParts & Uses<'slices'>;

/** A page of this size waits for a time slice. Decompressing and encoding a smaller one takes about as long as a few gets. */
const largePageBytes = 64 * 1024;

export type PageResult = ScanResult<PageEntry>;

export class Scanner {
  readonly #parts: ScannerParts;
  readonly #readerParts: StretchReaderParts;
  readonly #readAhead = new ReadAheadLimit();
  /** Scans share the hedge budget with other reads, but have their own latencies, because a scan takes longer than a get. */
  readonly #latencies = new MemberSpeeds();

  constructor(parts: ScannerParts) {
    const { alarm, clock, counters, follower, hedges, links, membership, options, peers, self, slices, topology } =
      parts;
    this.#parts = parts;
    this.#readerParts = {
      ...{ alarm, clock, counters, follower, hedges, links, membership, options, peers, self, slices, topology },
      latencies: this.#latencies,
      plans: new PartitionPlans(parts),
      reach: parts.reach,
      treeShortcut: new TreeShortcut(parts),
    };
  }

  forgetMembers(isGone: IsGone): void {
    this.#latencies.forgetMembers(isGone);
  }

  /** @throws RequestError before anything is sent */
  scan(request: ScanRequest, done: (result: ScanResult) => void): void {
    const decoded = (result: PageResult): void =>
      done(result.outcome === 'page' ? { ...result, entries: result.entries.map(scanEntry) } : result);
    this.page(request, decoded, undefined, request.codecs);
  }

  /**
   * Like `scan`, but leaves plain entries encoded.
   * @param pool may supply the memory for values, which the caller must then return
   * @param codecs those in which values may stay. Default: none
   */
  page(request: ScanRequest, done: (result: PageResult) => void, pool?: FramePool, codecs?: readonly number[]): void {
    const { ready, topology, clock, clocks, codec, options, deadlineClock } = this.#parts;
    if (!ready()) throw new RequestError('NOT_READY', 'this node is still starting');
    const { timeoutMs = options.requestTimeoutMs, r, level } = request;
    const plan = planScan(topology(), request, this.#cursorOrigin());
    const kind = kindOf(plan.keyspace);
    if (kind === 'strong') refuseQuorum(plan.keyspace.name, { r, level });
    const startedAt = clock.monotonicMs();
    const page = new Page(this.#parts, {
      ...plan,
      codec,
      codecs,
      pool,
      kind,
      startedAt,
      origin: originOf(request, startedAt),
      nowMs: kind === 'siblings' ? clocks.offsets.cautiousMs() : deadlineClock(),
      quorum: { name: 'r', number: r, level },
      canFailOver: request.canFailOver,
      until: startedAt + Math.min(options.scanPageMs, timeoutMs / 2),
      deadline: startedAt + Math.min(timeoutMs, maxTimeoutMs),
    });
    const answer = (filled: PageResult): void => {
      const result =
        filled.outcome === 'page'
          ? decodeOrFail(this.#parts, () => ({
              ...filled,
              entries: filled.entries.map((entry) => unpacked(entry, page.request)),
            }))
          : filled;
      const recordKey = { keyspaceId: plan.keyspace.id, partition: plan.partition, key: plan.bounds.prefix };
      countPage(this.#parts, recordKey, result, clock.monotonicMs() - startedAt, page.request.origin);
      done(result);
    };
    void this.#fill(page, this.#walkFor(page)).then((filled) =>
      page.bytes < largePageBytes ? answer(filled) : this.#parts.slices.answer(() => answer(filled)),
    );
  }

  /** See `planScan`. */
  #cursorOrigin(): number {
    const { handshake, topology } = this.#parts;
    return crc32(new TextEncoder().encode(topology().state.clusterId + (handshake.founding ?? defaultFounding)));
  }

  /** @throws RequestError INVALID_QUORUM */
  #walkFor(page: Page): Walk {
    const reader = new StretchReader(this.#readerParts, page.request);
    reader.planOf(page.partition);
    if (page.request.order !== undefined) return new MemberWalk(this.#readerParts, page, reader);
    // An answer may arrive after a split, and its keys must still be sorted into the partitions of the page.
    const begun = this.#parts.topology();
    return new PartitionWalk(page, reader, this.#readAhead, (key) => begun.partitionOf(key));
  }

  async #fill(page: Page, walk: Walk): Promise<PageResult> {
    const { clock, slices, topology } = this.#parts;
    try {
      for (let steps = 0; !walk.isOver && !page.isFull; steps += 1) {
        const now = clock.monotonicMs();
        if (now >= page.request.until && page.hasProgressed && walk.hasStretch !== true) break;
        // Local answers arrive synchronously, so later steps wait for a time slice. A small page needs only the first step.
        const failure = await (steps === 0 ? walk.step() : slices.answer(() => walk.step()));
        if (failure === undefined) continue;
        if (!page.hasProgressed && !this.#hasSplit(page)) return failure;
        break;
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      // The topology has changed so that the scan cannot continue. The next request gets the error.
      if (!page.hasProgressed && !this.#hasSplit(page)) return unavailableAt(topology().epoch);
      // A walk that failed in the middle of a step may wrongly look finished.
      return pageOf(page, false);
    } finally {
      page.reads.stop();
    }
    return pageOf(page, walk.isOver);
  }

  /** True if the partitions have split since the page began. A split renumbers them, so the page then ends, even if it is empty. */
  #hasSplit({ request }: Page): boolean {
    return partitioningOf(this.#parts.topology().state) !== request.partitioning;
  }
}

function pageOf({ entries, partition, after, request }: Page, isOver: boolean): PageResult {
  return { outcome: 'page', entries, ...request.cursorAt(isOver ? undefined : { partition, after }) };
}
