/**
 * Compares one cluster with as many nodes in separate clusters of three. Those share nothing, so they scale perfectly. Both sides have
 * the same processes, data and callers, and take turns, so a crowded machine slows them alike.
 */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type KvClient } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { processorSeconds } from '../elastic/quiet.ts';
import { DocumentLoad } from '../load/document-load.ts';
import { documentBytes } from '../measurement/documents.ts';
import { readWriteCalls } from '../measurement/process-io.ts';

export const smallestCluster = 3;
export const callersPerNode = 32;
export const memoryBudgetMib = 32;

export interface ScaleRequest {
  readonly valuesPerNode: number;
  readonly rounds: number;
  readonly turnSeconds: number;
  /** After the data is written. V8 optimises a node's code during its first tens of thousands of calls. */
  readonly warmUpSecondsPerNode: number;
}

/** The work of all nodes of one side, for each call. */
export interface Cost {
  readonly cpuUs: number;
  readonly writeCalls: number;
}

export interface ScaleRound {
  readonly one: Cost;
  readonly separate: Cost;
}

interface Surroundings {
  readonly folder: string;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

/** @param nodes a multiple of {@link smallestCluster} @throws Error if a call fails, or a read is stale */
export async function runScale(
  nodes: number,
  request: ScaleRequest,
  surroundings: Surroundings,
): Promise<ScaleRound[]> {
  const { say } = surroundings;
  await using one = new Side('one', request, surroundings);
  await using separate = new Side('separate', request, surroundings);
  say(`${nodes} nodes: writing the documents`);
  await one.add(nodes);
  for (let started = 0; started < nodes; started += smallestCluster) await separate.add(smallestCluster);
  say(`${nodes} nodes: warming up`);
  for (const side of [one, separate]) await side.run(request.warmUpSecondsPerNode * nodes);
  const rounds: ScaleRound[] = [];
  while (rounds.length < request.rounds) {
    say(`${nodes} nodes: round ${rounds.length + 1} of ${request.rounds}`);
    rounds.push({ one: await one.measure(), separate: await separate.measure() });
  }
  return rounds;
}

/** The clusters that run at the same time. */
class Side implements AsyncDisposable {
  readonly #name: string;
  readonly #request: ScaleRequest;
  readonly #surroundings: Surroundings;
  readonly #clusters: LocalCluster[] = [];
  readonly #clients: KvClient[] = [];
  readonly #loads: { readonly load: DocumentLoad; readonly callers: number }[] = [];

  constructor(name: string, request: ScaleRequest, surroundings: Surroundings) {
    this.#name = name;
    this.#request = request;
    this.#surroundings = surroundings;
  }

  /** Starts a cluster, and writes each of its keys once. */
  async add(nodes: number): Promise<void> {
    const { folder, signal } = this.#surroundings;
    const data = join(folder, `${this.#name}-${this.#clusters.length}`);
    const environment = { KV_MEMORY_BUDGET: String(memoryBudgetMib) };
    const cluster = await LocalCluster.start({ nodes, port: 'free', data, environment, signal });
    this.#clusters.push(cluster);
    await cluster.waitReady();
    const client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
    this.#clients.push(client);
    const options = { values: this.#request.valuesPerNode * nodes, valueBytes: documentBytes, perSecond: 0 };
    const load = new DocumentLoad(client.keyspace<Uint8Array>('default'), options);
    this.#loads.push({ load, callers: callersPerNode * nodes });
    await load.fill();
  }

  /** Returns the number of calls. */
  async run(seconds: number): Promise<number> {
    const loads = this.#loads.map(({ load }) => load);
    for (const { load, callers } of this.#loads) load.startCallers(callers, 'both');
    await delay(seconds * 1000, undefined, { signal: this.#surroundings.signal }).finally(() =>
      Promise.all(loads.map((load) => load.stop())),
    );
    const phases = loads.map((load) => load.endPhase());
    const faults = [
      ...phases.flatMap(({ failed }) => Object.keys(failed)),
      ...loads.flatMap(({ staleReads }) => (staleReads > 0 ? 'stale read' : [])),
    ];
    if (faults.length > 0) throw new Error(`calls have failed: ${[...new Set(faults)].join(', ')}`);
    return phases.reduce((sum, { done }) => sum + done, 0);
  }

  async measure(): Promise<Cost> {
    const nodes = this.#clusters.flatMap((cluster) => cluster.nodes);
    const countWrites = (): number => nodes.reduce((sum, { pid }) => sum + (readWriteCalls(pid) ?? Number.NaN), 0);
    const [secondsBefore, writesBefore] = [processorSeconds(nodes), countWrites()];
    const calls = await this.run(this.#request.turnSeconds);
    return {
      cpuUs: ((processorSeconds(nodes) - secondsBefore) * 1e6) / calls,
      writeCalls: (countWrites() - writesBefore) / calls,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all(this.#clusters.map((cluster) => cluster.stop()));
  }
}
