/**
 * Compares one cluster with as many nodes in separate clusters of three. Those share nothing, so they scale perfectly. Both sides have
 * the same processes, data and callers, and take turns, so a crowded machine slows them alike.
 */
import { execFileSync } from 'node:child_process';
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
  /** Each side has so many turns in a round. The speed of a shared machine changes within seconds, so the turns are short. */
  readonly turns: number;
  readonly turnSeconds: number;
  /** These calls follow the writing of the data. During them V8 compiles in bursts, which take up to a third of a node's CPU time. */
  readonly warmUpCallsPerNode: number;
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
  const sides = [one, separate];
  while (sides.some((side) => side.calls < request.warmUpCallsPerNode * nodes)) {
    for (const side of sides) await side.takeTurn();
  }
  for (const side of sides) side.endRound();
  const rounds: ScaleRound[] = [];
  while (rounds.length < request.rounds) {
    say(`${nodes} nodes: round ${rounds.length + 1} of ${request.rounds}`);
    for (let turn = 0; turn < request.turns; turn++) for (const side of sides) await side.takeTurn();
    rounds.push({ one: one.endRound(), separate: separate.endRound() });
  }
  return rounds;
}

/**
 * On a shared core, a node that gets a message would interrupt the sender, and each would evict the other from the CPU's caches. Nodes
 * on their own machines have no such cost. Linux's policy SCHED_BATCH lets the sender finish its time slice.
 */
function stopPreempting(pid: number): void {
  execFileSync('chrt', ['--all-tasks', '--batch', '--pid', '0', String(pid)]);
}

/** The clusters that run at the same time. */
class Side implements AsyncDisposable {
  readonly #name: string;
  readonly #request: ScaleRequest;
  readonly #surroundings: Surroundings;
  readonly #clusters: LocalCluster[] = [];
  readonly #clients: KvClient[] = [];
  readonly #loads: { readonly load: DocumentLoad; readonly callers: number }[] = [];
  #round = { calls: 0, cpuSeconds: 0, writeCalls: 0 };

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
    for (const { pid } of cluster.nodes) stopPreempting(pid);
    const client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
    this.#clients.push(client);
    const options = { values: this.#request.valuesPerNode * nodes, valueBytes: documentBytes, perSecond: 0 };
    const load = new DocumentLoad(client.keyspace<Uint8Array>('default'), options);
    this.#loads.push({ load, callers: callersPerNode * nodes });
    await load.fill();
  }

  /** Since the last round ended. */
  get calls(): number {
    return this.#round.calls;
  }

  /** Returns the number of calls. */
  async #run(seconds: number): Promise<number> {
    const loads = this.#loads.map(({ load }) => load);
    for (const { load, callers } of this.#loads) load.startCallers(callers);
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

  async takeTurn(): Promise<void> {
    const nodes = this.#clusters.flatMap((cluster) => cluster.nodes);
    const countWrites = (): number => nodes.reduce((sum, { pid }) => sum + (readWriteCalls(pid) ?? Number.NaN), 0);
    const [secondsBefore, writesBefore] = [processorSeconds(nodes), countWrites()];
    this.#round.calls += await this.#run(this.#request.turnSeconds);
    this.#round.cpuSeconds += processorSeconds(nodes) - secondsBefore;
    this.#round.writeCalls += countWrites() - writesBefore;
  }

  /** Returns the cost of the turns since the last round. */
  endRound(): Cost {
    const { calls, cpuSeconds, writeCalls } = this.#round;
    this.#round = { calls: 0, cpuSeconds: 0, writeCalls: 0 };
    return { cpuUs: (cpuSeconds * 1e6) / calls, writeCalls: writeCalls / calls };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all(this.#clusters.map((cluster) => cluster.stop()));
  }
}
