/** Turns the counts in the members' reports into rates and percentiles: for each member, each keyspace and the cluster. */
import type { ClusterActivity, MemberFigures, Traffic, TrafficByOperation } from '@kv/admin-client';
import { type CollectedActivity, Tally } from '@kv/cluster-node/internal';
import type { ActivityReport, OperationKind, TrafficCounts } from '@kv/wire';
import { findCatchingUp } from './catching-up.ts';

const keyspacesPerMember = 8;

export function viewTraffic({ atMs, topology, members }: CollectedActivity): ClusterActivity {
  const cluster = new TrafficSum();
  const keyspaces = new Map(topology.state.keyspaces.map(({ id, name }) => [id, { name, sum: new TrafficSum() }]));
  const waits = new Tally();
  let refusedPerSecond = 0;
  for (const member of members) {
    if (member.state !== 'reported') continue;
    const { report } = member;
    refusedPerSecond += perSecond(report.work.refusals, report);
    for (const counts of report.traffic) {
      cluster.add(counts, report);
      keyspaces.get(counts.keyspaceId)?.sum.add(counts, report);
    }
    for (const counts of report.latency?.refused ?? []) {
      cluster.addRefused(counts);
      keyspaces.get(counts.keyspaceId)?.sum.addRefused(counts);
    }
    if (report.latency !== undefined) waits.add(report.latency.waits);
  }
  const byKeyspace = Array.from(keyspaces.values(), ({ name, sum }) => ({ name, ...sum.view() }));
  const behind = findCatchingUp(members);
  return {
    atMs,
    ...cluster.view(),
    refusedPerSecond: rounded(refusedPerSecond),
    ...viewWaits(waits),
    keyspaces: byKeyspace.sort((a, b) => b.total.perSecond - a.total.perSecond),
    members: members.map((member) => {
      if (member.state !== 'reported') return member;
      const { id, name, state, report } = member;
      const figures = viewMember(report, (keyspaceId) => keyspaces.get(keyspaceId)?.name);
      const catchingUp = behind.get(id);
      return { id, name, state, ...figures, ...(catchingUp !== undefined && { catchingUp }) };
    }),
  };
}

/** The window counts as at least one second. Otherwise the first request of a new member would look like a flood. */
export function perSecond(count: number, { windowMs }: Pick<ActivityReport, 'windowMs'>): number {
  return (count * 1000) / Math.max(1000, windowMs);
}

export function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}

export function viewWaits(waits: Tally): { readonly waitP99Ms?: number } {
  const waitP99Ms = waits.percentileMs(0.99);
  return waitP99Ms === undefined ? {} : { waitP99Ms };
}

function viewMember(report: ActivityReport, nameOf: (keyspaceId: number) => string | undefined): MemberFigures {
  const { release, uptimeMs, storedBytes, disk, hints, repairDebtMs, work, process, latency } = report;
  const all = new TrafficSum();
  const keyspaces = new Map<string, Rates>();
  for (const counts of report.traffic) {
    all.add(counts, report);
    const name = nameOf(counts.keyspaceId);
    if (name !== undefined) keyspaces.set(name, (keyspaces.get(name) ?? new Rates()).add(counts, report));
  }
  for (const counts of latency?.refused ?? []) {
    all.addRefused(counts);
    const name = nameOf(counts.keyspaceId);
    if (name !== undefined) keyspaces.set(name, (keyspaces.get(name) ?? new Rates()).addRefused(counts));
  }
  const waits = new Tally();
  if (latency !== undefined) waits.add(latency.waits);
  const byKeyspace = Array.from(keyspaces, ([name, rates]) => ({ name, ...rates.view() }));
  const rate = (count: number): number => rounded(perSecond(count, report));
  return {
    version: release,
    uptimeMs,
    storedBytes,
    ...(disk !== undefined && { disk }),
    ...all.view(),
    refusedPerSecond: rate(work.refusals),
    ...viewWaits(waits),
    keyspaces: byKeyspace.sort((a, b) => b.perSecond - a.perSecond).slice(0, keyspacesPerMember),
    storage: {
      replicaReadsPerSecond: rate(work.replicaReads),
      replicaWritesPerSecond: rate(work.replicaWrites),
      cacheHitsPerSecond: rate(work.cacheHits),
      cacheMissesPerSecond: rate(work.cacheMisses),
      diskReadsPerSecond: rate(work.diskReads),
      diskSyncsPerSecond: rate(work.diskSyncs),
      diskWrittenBytesPerSecond: rate(work.diskWrittenBytes),
    },
    hints,
    ...(process !== undefined && { process }),
    ...(repairDebtMs !== undefined && { repairDebtMs }),
  };
}

/** Adds rates instead of counts, because the reports of members cover slightly different times. */
class Rates {
  readonly #tally = new Tally();
  #requests = 0;
  #failures = 0;
  #bytes = 0;

  add(counts: TrafficCounts, report: ActivityReport): this {
    const before = this.#tally.requests;
    this.#tally.add(counts);
    this.#requests += perSecond(this.#tally.requests - before, report);
    this.#failures += perSecond(counts.failures, report);
    this.#bytes += perSecond(counts.bytes, report);
    return this;
  }

  /** Requests that waited and were then refused count in the latency, but not in the rates. */
  addRefused(counts: TrafficCounts): this {
    this.#tally.add(counts);
    return this;
  }

  view(): Traffic {
    const [p50Ms, p99Ms] = [this.#tally.percentileMs(0.5), this.#tally.percentileMs(0.99)];
    return {
      perSecond: rounded(this.#requests),
      failedPerSecond: rounded(this.#failures),
      bytesPerSecond: Math.round(this.#bytes),
      ...(p50Ms !== undefined && p99Ms !== undefined && { p50Ms, p99Ms }),
    };
  }
}

class TrafficSum {
  readonly #total = new Rates();
  readonly #operations: Record<OperationKind, Rates> = { read: new Rates(), write: new Rates(), scan: new Rates() };

  add(counts: TrafficCounts, report: ActivityReport): void {
    this.#total.add(counts, report);
    this.#operations[counts.operation].add(counts, report);
  }

  addRefused(counts: TrafficCounts): void {
    this.#total.addRefused(counts);
    this.#operations[counts.operation].addRefused(counts);
  }

  view(): { readonly total: Traffic; readonly operations: TrafficByOperation } {
    const { read, write, scan } = this.#operations;
    return { total: this.#total.view(), operations: { read: read.view(), write: write.view(), scan: scan.view() } };
  }
}
