/** Measures the requests that this member coordinates: by keyspace since its start, in detail for the last seconds, and in sum for the last hour. */
import type { ActivityReport, ActivitySamples, OperationKind, TrafficCounts, WorkCounts } from '@kv/wire';
import type { HistoryPeriod, HistorySpan, HotSpot } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { AnsweredRequest, RequestClass, RequestRecorder } from '../../base/count-requests.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { Service } from '../../cluster/service.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { HintStore } from '../handoff/hint-store.ts';
import { addWork, History } from './history.ts';
import { HotKeys, sampledKey } from './hot-keys.ts';
import { SlowRequests } from './slow-requests.ts';
import { Tally } from './tally.ts';

interface TrafficMeterParts extends Uses<'clock' | 'counters' | 'engine'> {
  readonly clocks: MemberClocks;
  readonly hints: HintStore;
  readonly topology: () => PlacedTopology;
}

/** The requests of one kind in one keyspace since the member started. */
export interface KeyspaceTotals {
  readonly keyspace: string;
  readonly operation: OperationKind;
  readonly requests: number;
  readonly failures: number;
  readonly bytes: number;
}

interface Second {
  /** In monotonic milliseconds. */
  readonly startedAt: number;
  readonly workAtStart: WorkCounts;
  readonly tallies: Tallies;
  /** The number of requests for each partition. */
  readonly partitions: Map<number, number>;
}

const operationKinds: readonly OperationKind[] = ['read', 'write', 'scan'];

/** With the current second, a report covers four to five seconds. */
const earlierSeconds = 4;
/** More than a reader is shown, because the counts of several members are added. */
const reportedKeys = 40;
const reportedPartitions = 64;
/** A partition with a smaller share of the requests is not searched for a hot spot. */
const minHotShare = 0.05;

export class TrafficMeter implements RequestRecorder, Service {
  readonly #parts: TrafficMeterParts;
  readonly #keys = new HotKeys(earlierSeconds);
  readonly #slow = new SlowRequests();
  readonly #histories: Readonly<Record<HistorySpan, History>> = { '5m': new History('5m'), '1h': new History('1h') };
  /** All seconds before the current one. */
  readonly #totals = new Tallies();
  #current: Second;
  #earlier: readonly Second[] = [];

  constructor(parts: TrafficMeterParts) {
    this.#parts = parts;
    this.#current = this.#beginSecond();
  }

  record(kind: RequestClass, durationMs: number, { recordKey, valueBytes, receipt }: AnsweredRequest): void {
    const { keyspaceId, partition, key } = recordKey;
    const { tallies, partitions } = this.#current;
    const operation = kind.operation === 'change' ? 'write' : kind.operation;
    if (operation === 'scan') {
      tallies.of(keyspaceId, operation).record(durationMs, valueBytes, kind.isFailure);
    } else {
      tallies.of(keyspaceId, operation).record(durationMs, key.length + valueBytes, kind.isFailure);
      partitions.set(partition, (partitions.get(partition) ?? 0) + 1);
      this.#keys.record(recordKey, operation === 'write');
    }
    if (durationMs <= this.#slow.thresholdMs) return;
    // Reading the corrected clock can update it, and measuring must not change what a member does.
    const atMs = this.#parts.clock.wallMs();
    const { outcome } = kind;
    this.#slow.add({
      atMs,
      durationMs,
      operation,
      outcome,
      ...sampledKey(keyspaceId, key),
      ...(receipt && { receipt }),
    });
  }

  tick(): void {
    const { clock, topology } = this.#parts;
    if (clock.monotonicMs() - this.#current.startedAt < 1000) return;
    this.#totals.add(this.#current.tallies);
    this.#totals.keepOnly((keyspaceId) => topology().keyspaceById(keyspaceId) !== undefined);
    const ended = this.#current;
    this.#earlier = [...this.#earlier, ended].slice(-earlierSeconds);
    this.#current = this.#beginSecond();
    this.#addToHistories(ended, this.#current);
    this.#keys.advance();
    this.#slow.advance();
  }

  /** One entry for each kind of request in each keyspace that exists. */
  totals(): KeyspaceTotals[] {
    const sum = Tallies.sum([this.#totals, this.#current.tallies]);
    return this.#parts.topology().state.keyspaces.flatMap(({ id, name }) =>
      operationKinds.map((operation) => {
        const { requests, failures, bytes } = sum.of(id, operation);
        return { keyspace: name, operation, requests, failures, bytes };
      }),
    );
  }

  recent(): Pick<ActivityReport, 'windowMs' | 'work' | 'traffic'> {
    const { startedAt, workAtStart } = this.#earlier[0] ?? this.#current;
    return {
      windowMs: Math.ceil(this.#parts.clock.monotonicMs() - startedAt),
      work: addWork(this.#workSoFar(), workAtStart, -1),
      traffic: Tallies.sum([...this.#earlier, this.#current].map(({ tallies }) => tallies)).counts(),
    };
  }

  history(span: HistorySpan): HistoryPeriod[] {
    return this.#histories[span].periods();
  }

  samples(): ActivitySamples {
    const sums = new Map<number, number>();
    for (const { partitions } of [...this.#earlier, this.#current]) {
      for (const [partition, requests] of partitions) sums.set(partition, (sums.get(partition) ?? 0) + requests);
    }
    const { correctionMs } = this.#parts.clocks.offsets;
    const corrected = (ms: number): number => Math.max(0, Math.round(ms + correctionMs));
    const partitions = Array.from(sums, ([partition, requests]) => ({ partition, requests }));
    return {
      keys: this.#keys.hottest(reportedKeys),
      partitions: partitions.sort((a, b) => b.requests - a.requests).slice(0, reportedPartitions),
      slow: this.#slow.slowest().map((request) => ({ ...request, atMs: corrected(request.atMs) })),
    };
  }

  /** Returns the hottest key or hash tag of the partition that had the most requests in the last whole second. */
  hotSpot(): HotSpot | undefined {
    let [hottest, most, all] = [0, 0, 0];
    for (const [partition, requests] of this.#earlier.at(-1)?.partitions ?? []) {
      all += requests;
      if (requests > most) [hottest, most] = [partition, requests];
    }
    return most > minHotShare * all ? this.#keys.hotSpotIn(hottest) : undefined;
  }

  #addToHistories(ended: Second, next: Second): void {
    const { clock, clocks, hints } = this.#parts;
    const second = {
      atMs: Math.max(0, clock.wallMs() + clocks.offsets.correctionMs),
      windowMs: Math.round(next.startedAt - ended.startedAt),
      traffic: ended.tallies.counts(),
      work: addWork(next.workAtStart, ended.workAtStart, -1),
      hints: hints.ledger.totals().reduce((sum, { count }) => sum + count, 0),
    };
    for (const history of Object.values(this.#histories)) history.add(second);
  }

  #beginSecond(): Second {
    const startedAt = this.#parts.clock.monotonicMs();
    return { startedAt, workAtStart: this.#workSoFar(), tallies: new Tallies(), partitions: new Map() };
  }

  #workSoFar(): WorkCounts {
    const { counters, engine } = this.#parts;
    const { cacheHits, cacheMisses, diskReads, syncs, loggedBytes, flushedBytes, compactedBytes } = engine.stats();
    return {
      refusals: counters.requestsRefused,
      replicaReads: counters.replicaReads + counters.acceptorQueries,
      replicaWrites: counters.replicaWrites + counters.acceptorAccepts,
      cacheHits,
      cacheMisses,
      diskReads,
      diskSyncs: syncs,
      diskWrittenBytes: loggedBytes + flushedBytes + compactedBytes,
    };
  }
}

/** A tally for each keyspace and kind of request. */
class Tallies {
  readonly #byKeyspace = new Map<number, Record<OperationKind, Tally>>();

  static sum(all: readonly Tallies[]): Tallies {
    const sum = new Tallies();
    for (const each of all) sum.add(each);
    return sum;
  }

  of(keyspaceId: number, operation: OperationKind): Tally {
    let tallies = this.#byKeyspace.get(keyspaceId);
    if (tallies === undefined) {
      tallies = { read: new Tally(), write: new Tally(), scan: new Tally() };
      this.#byKeyspace.set(keyspaceId, tallies);
    }
    return operation === 'read' ? tallies.read : operation === 'write' ? tallies.write : tallies.scan;
  }

  add(other: Tallies): void {
    for (const counts of other.counts()) this.of(counts.keyspaceId, counts.operation).add(counts);
  }

  /** Leaves out the tallies without requests. */
  counts(): TrafficCounts[] {
    return [...this.#byKeyspace].flatMap(([keyspaceId, tallies]) =>
      operationKinds
        .filter((operation) => tallies[operation].requests > 0)
        .map((operation) => ({ keyspaceId, operation, ...tallies[operation].counts() })),
    );
  }

  keepOnly(isKept: (keyspaceId: number) => boolean): void {
    for (const keyspaceId of this.#byKeyspace.keys()) if (!isKept(keyspaceId)) this.#byKeyspace.delete(keyspaceId);
  }
}
