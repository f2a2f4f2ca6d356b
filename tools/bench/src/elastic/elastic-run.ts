/** Loads a cluster once, and takes a copy of it through the events in each round. */
import { cpSync } from 'node:fs';
import type * as Sdk from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { importFrom, nodeProgram } from '../cluster/servers/checkout.ts';
import { DocumentLoad } from '../load/document-load.ts';
import { CpuGroups } from '../measurement/cpu-groups.ts';
import {
  type Costs,
  type Doubling,
  type Durations,
  type Failure,
  type JoinAndLeave,
  measureCapacity,
  measureCosts,
  runDoubling,
  runFailure,
  runJoinAndLeave,
  runSteady,
} from './elastic-events.ts';
import { type Measured, TestBed } from './test-bed.ts';
import type { Checked } from './under-load.ts';

export const eventNames = ['none', 'failure', 'join', 'idle-join', 'double'] as const;
export type EventName = (typeof eventNames)[number];

export const memoryBudgetMib = 64;

export interface RoundRequest {
  readonly values: number;
  readonly valueBytes: number;
  /** The steady load. Default: half of the capacity, which the round then measures. */
  readonly perSecond: number | undefined;
  readonly coresPerNode: number;
  /** `none` is always measured. */
  readonly events: readonly EventName[];
  readonly durations: Durations;
  /** The checkout whose nodes and client run. Default: this one. */
  readonly checkout: string | undefined;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

export interface Round extends Checked {
  readonly perSecond: number;
  /** Absent if the system allowed no quotas. */
  readonly coresPerNode: number | undefined;
  /** The failed calls by their code, also those between the phases. */
  readonly failed: Readonly<Record<string, number>>;
  readonly costs: Costs;
  readonly steady: Measured;
  readonly failure: Failure | undefined;
  readonly join: JoinAndLeave | undefined;
  readonly idleJoin: JoinAndLeave | undefined;
  readonly doubling: Doubling | undefined;
}

/** Leaves a stopped cluster in `data`, in which every key has its first write. */
export async function loadCluster(request: RoundRequest, data: string): Promise<void> {
  await withTestBed(request, data, async (bed) => {
    request.say(`writing ${request.values} values`);
    await bed.load.fill();
    await bed.settle();
  });
}

/** @param loaded the folder that {@link loadCluster} has filled, which stays as it is */
export async function runRound(request: RoundRequest, loaded: string, data: string): Promise<Round> {
  const { events, durations, say } = request;
  cpSync(loaded, data, { recursive: true });
  return await withTestBed(request, data, async (bed) => {
    const { load } = bed;
    await load.assumeFilled();
    const costs = await measureCosts(bed, durations);
    const perSecond = request.perSecond ?? Math.ceil((await measureCapacity(bed, durations)) / 2);
    const steady = await runSteady(bed, perSecond, durations);
    const failure = events.includes('failure') ? await runFailure(bed, durations) : undefined;
    const join = events.includes('join') ? await runJoinAndLeave(bed, perSecond) : undefined;
    const idleJoin = events.includes('idle-join') ? await runJoinAndLeave(bed, 0) : undefined;
    const doubling = events.includes('double') ? await runDoubling(bed, durations) : undefined;
    await bed.stopLoad();
    bed.setQuotas('off');
    say('reading everything back');
    const lost = await load.countLost();
    const checks = { failed: bed.failed, lost, staleReads: load.staleReads, sloppyMisses: load.sloppyMisses };
    const { coresPerNode } = bed;
    return { perSecond, coresPerNode, ...checks, costs, steady, failure, join, idleJoin, doubling };
  });
}

async function withTestBed<Result>(
  request: RoundRequest,
  data: string,
  work: (bed: TestBed) => Promise<Result>,
): Promise<Result> {
  const { values, valueBytes, coresPerNode, durations, checkout, say, signal } = request;
  const { connect } = await importFrom<typeof Sdk>('@kv/client-sdk', checkout);
  using groups = CpuGroups.open();
  await using cluster = await LocalCluster.start({
    nodes: 3,
    port: 'free',
    data,
    environment: { KV_MEMORY_BUDGET: String(memoryBudgetMib) },
    signal,
    ...(checkout !== undefined && { program: nodeProgram(checkout) }),
  });
  await cluster.waitReady();
  await using client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
  const load = new DocumentLoad(client.keyspace<Uint8Array>('default'), { values, valueBytes, perSecond: 0 });
  const bed = new TestBed({ cluster, load, groups, coresPerNode, windowSeconds: durations.window, say, signal });
  return await work(bed).finally(() => load.stop());
}
