/**
 * A scan without an order takes one partition after the other. It reads ahead as many as will probably fit into the
 * page: a few of them each by itself, and many nearly empty ones in groups.
 */
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { ReadAheadLimit } from './read-ahead-limit.ts';
import type { MergedEntry } from './merge-answers.ts';
import type { Page, Walk } from './page.ts';
import type { Group } from './partition-groups.ts';
import type { PartitionScanResult } from './partition-scan.ts';
import type { ScanFailure } from './scan-request.ts';
import { maxFullStretches, type StretchReader } from './stretch-reader.ts';
import { minEntries, startAfter, type StretchStart } from './stretch-start.ts';

/**
 * Partitions are read in groups only below this many entries per partition. Above it, merging and separating the entries costs
 * more than one request for each partition.
 */
const maxSparseEntries = 4;

export class PartitionWalk implements Walk {
  readonly #page: Page;
  readonly #reader: StretchReader;
  readonly #readAhead: ReadAheadLimit;
  readonly #partitionOf: PlacedTopology['partitionOf'];
  #start: StretchStart;
  /** The first stretches of later partitions. */
  readonly #alone = new Map<number, Promise<PartitionScanResult>>();
  /**
   * Later partitions that are read whole with their group. A partition is removed if its group's stretch does not cover
   * it.
   */
  readonly #grouped = new Map<number, Promise<ReadonlyMap<number, readonly MergedEntry[]> | undefined>>();
  /** The partitions whose group has been read whole. */
  readonly #arrived = new Set<number>();
  /** The groups of all partitions before this one have been asked. */
  #groupedTo = 0;
  /** True once the stretch of a group has ended after only a few entries. */
  #hasLargeValues = false;

  constructor(
    page: Page,
    reader: StretchReader,
    readAhead: ReadAheadLimit,
    partitionOf: PlacedTopology['partitionOf'],
  ) {
    this.#page = page;
    this.#reader = reader;
    this.#readAhead = readAhead;
    this.#partitionOf = partitionOf;
    this.#start = { after: page.after };
  }

  get isOver(): boolean {
    return this.#page.partition >= this.#page.request.end;
  }

  get hasStretch(): boolean {
    return this.#arrived.has(this.#page.partition);
  }

  async step(): Promise<ScanFailure | undefined> {
    const page = this.#page;
    const stretch = await this.#nextStretch();
    if (stretch.outcome !== 'scanned') return stretch;
    const taken = await page.take(stretch.entries);
    if (taken.outcome !== 'all') return taken.outcome === 'full' ? undefined : taken;
    this.#start = startAfter(this.#start, stretch, taken.isMostlyDead);
    this.#alone.delete(page.partition);
    this.#arrived.delete(page.partition);
    page.after = this.#start.after;
    if (!stretch.differ && stretch.through === undefined) page.partition += 1;
    return undefined;
  }

  async #nextStretch(): Promise<PartitionScanResult> {
    const { partition, request, entries } = this.#page;
    if (this.#start.after !== undefined || this.#start.from !== undefined) return this.#read(partition);
    const passed = partition - request.partition - (request.after === undefined ? 0 : 1);
    const end = Math.min(request.end, partition + Math.max(1, Math.floor(passed * this.#page.timesLeft)));
    const isSparse = end - partition > maxFullStretches && entries.length < maxSparseEntries * passed;
    if (isSparse && partition >= this.#groupedTo) this.#readGroups(partition, end);
    const grouped = this.#grouped.get(partition);
    const whole = grouped && (await grouped);
    if (whole !== undefined) return { outcome: 'scanned', entries: whole.get(partition) ?? [], through: undefined };
    // An empty page gives no estimate of how much more will fit, and a few large values may fill it.
    const ahead = this.#hasLargeValues && entries.length === 0 ? Math.min(passed, maxFullStretches) : maxFullStretches;
    for (let next = partition; next < Math.min(end, partition + ahead); next += 1) {
      if (!this.#alone.has(next) && !this.#grouped.has(next)) this.#alone.set(next, this.#read(next));
    }
    return this.#alone.get(partition) as Promise<PartitionScanResult>;
  }

  #read(partition: number): Promise<PartitionScanResult> {
    const { reads, request, room } = this.#page;
    const reading = this.#reader.ofPartition(partition, this.#start, Math.max(minEntries, room));
    if (request.kind === 'strong')
      void reading.then(
        (stretch) => stretch.outcome === 'scanned' && reads.expect(stretch.entries),
        () => undefined,
      );
    return reading;
  }

  #readGroups(first: number, end: number): void {
    const partitions = Math.min(end - first, this.#readAhead.limit);
    this.#groupedTo = first + partitions;
    const groups = this.#reader.groups(first, this.#groupedTo);
    for (const group of groups) {
      const limit = minEntries + Math.ceil((2 * this.#page.room * group.length) / partitions);
      const reading = this.#reader.ofGroup(group, {}, limit, groups.length);
      const whole = reading.then((stretch) => {
        this.#readAhead.note(partitions, stretch);
        const isCut = stretch.outcome === 'scanned' && stretch.through !== undefined;
        if (isCut && stretch.entries.length < minEntries) this.#hasLargeValues = true;
        return this.#byPartition(group, stretch);
      });
      for (const partition of group) this.#grouped.set(partition, whole);
    }
  }

  /** Returns undefined unless the stretch covers the whole group. Without a result, each partition is read separately. */
  #byPartition(group: Group, stretch: PartitionScanResult): Map<number, MergedEntry[]> | undefined {
    if (stretch.outcome !== 'scanned' || stretch.differ || stretch.through !== undefined) {
      for (const partition of group) this.#grouped.delete(partition);
      return undefined;
    }
    for (const partition of group) this.#arrived.add(partition);
    const partitions = new Map<number, MergedEntry[]>();
    for (const entry of stretch.entries) {
      const partition = this.#partitionOf(entry.key);
      const entries = partitions.get(partition);
      if (entries === undefined) partitions.set(partition, [entry]);
      else entries.push(entry);
    }
    for (const entries of partitions.values()) this.#page.reads.expect(entries);
    return partitions;
  }
}
