/** Runs events on three nodes, under a load that checks its own reads and writes. */
import type * as Sdk from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { importFrom, nodeProgram } from '../cluster/servers/checkout.ts';
import { DocumentLoad } from '../load/document-load.ts';
import { TestBed } from './test-bed.ts';

export interface BedRequest {
  readonly values: number;
  readonly valueBytes: number;
  readonly memoryBudgetMib: number;
  /** In seconds. `phase` is the length of a phase that does not end by itself. */
  readonly durations: { readonly phase: number; readonly window: number };
  /** The checkout whose nodes and client run. Default: this one. */
  readonly checkout?: string | undefined;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

export interface Checks {
  /** The failed calls by their code, also those between the phases. */
  readonly failed: Readonly<Record<string, number>>;
  /** See {@link DocumentLoad}. */
  readonly staleReads: number;
  readonly sloppyMisses: number;
  /** Keys that have less than was acknowledged at the end. */
  readonly lost: number;
}

/** True if no call failed, no read was stale and no write was lost. */
export function isFaultless({ failed, staleReads, lost }: Checks): boolean {
  return staleReads + lost + Object.keys(failed).length === 0;
}

/** @param data the folder of the cluster, which the caller removes */
export async function withTestBed<Result>(
  request: BedRequest,
  data: string,
  work: (bed: TestBed) => Promise<Result>,
): Promise<Result> {
  const { memoryBudgetMib, durations, checkout, say, signal } = request;
  const { connect } = await importFrom<typeof Sdk>('@kv/client-sdk', checkout);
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
  const load = new DocumentLoad(client.keyspace<Uint8Array>('default'), { ...request, perSecond: 0 });
  const bed = new TestBed({ cluster, load, windowSeconds: durations.window, say, signal });
  return await work(bed).finally(() => load.stop());
}

/** Stops the load, and reads everything back. */
export async function check(bed: TestBed, { say }: BedRequest): Promise<Checks> {
  const { load, failed } = bed;
  await bed.stopLoad();
  say('reading everything back');
  return { failed, lost: await load.countLost(), staleReads: load.staleReads, sloppyMisses: load.sloppyMisses };
}
