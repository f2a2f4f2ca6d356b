/** A running cluster with its load, and the means to measure a phase on it. */
import { cpus } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { askNode, type LocalCluster, type LocalNode } from '@kv/local-cluster';
import type { DocumentLoad } from '../load/document-load.ts';
import type { Phase } from '../load/load.ts';
import { sumProcessorTimeUs } from '../measurement/process-io.ts';

/** A few seconds of a phase, for the plot. */
export type Window = Pick<Phase, 'seconds' | 'done' | 'p99Us'>;

export interface Measured extends Phase {
  readonly windows: readonly Window[];
  /** The CPU time of all nodes that ran when the phase began. Only Linux tells it. */
  readonly nodesCpuUs: number | undefined;
  /** The share of the machine's CPU time that was in use. */
  readonly machineShare: number;
}

export interface TestBedParts {
  readonly cluster: LocalCluster;
  readonly load: DocumentLoad;
  readonly windowSeconds: number;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

interface Status {
  readonly caughtUp: boolean;
  readonly hints: readonly { readonly count: number }[];
  readonly counters: { readonly copiesTaken: number };
}

/** Each answer costs a node some milliseconds. */
export const pollMs = 1000;
const statusTimeoutMs = 10_000;
const longestWaitMs = 1_800_000;
/** An idle node uses about a third of this share of a core. */
const quietCores = 0.1;
const quietMs = 2000;
const quietTries = 15;

export class TestBed {
  readonly cluster: LocalCluster;
  readonly load: DocumentLoad;
  readonly signal: AbortSignal;
  /** The failed calls of all phases, by their code. */
  readonly failed: Record<string, number> = {};
  readonly #parts: TestBedParts;

  constructor(parts: TestBedParts) {
    this.#parts = parts;
    this.cluster = parts.cluster;
    this.load = parts.load;
    this.signal = parts.signal;
  }

  wait(seconds: number): Promise<void> {
    return delay(seconds * 1000, undefined, { signal: this.signal });
  }

  /** Measures the running load until `event` resolves. */
  async measure(name: string, event: () => Promise<unknown>): Promise<Measured> {
    const { load } = this;
    this.#parts.say(name);
    const pids = this.running.map(({ pid }) => pid);
    const nodesBefore = sumProcessorTimeUs(pids);
    const machineBefore = machineTimes();
    const windows: Window[] = [];
    const endWindow = (): void => void windows.push(load.endWindow());
    this.#endPhase();
    load.endWindow();
    const timer = setInterval(endWindow, this.#parts.windowSeconds * 1000);
    await event().finally(() => clearInterval(timer));
    endWindow();
    const nodesAfter = sumProcessorTimeUs(pids);
    const { idle, all } = machineTimes();
    const machineShare = 1 - (idle - machineBefore.idle) / (all - machineBefore.all);
    const nodesCpuUs = nodesBefore === undefined || nodesAfter === undefined ? undefined : nodesAfter - nodesBefore;
    return { ...this.#endPhase(), windows, nodesCpuUs, machineShare };
  }

  /** Waits for the last calls, and counts those that fail. */
  async stopLoad(): Promise<void> {
    await this.load.stop();
    this.#endPhase();
  }

  /** Lets the nodes finish their background work without load, so that no event inherits a backlog. */
  async settle(): Promise<void> {
    this.#parts.say('waiting for background work');
    await this.stopLoad();
    for (const node of this.running) {
      await this.until(node, ({ caughtUp, hints }) => caughtUp && hints.every(({ count }) => count === 0));
    }
    const pids = this.running.map(({ pid }) => pid);
    const quietUs = quietCores * pids.length * quietMs * 1000;
    for (let tries = 0; tries < quietTries; tries++) {
      const before = sumProcessorTimeUs(pids) ?? 0;
      await this.wait(quietMs / 1000);
      if ((sumProcessorTimeUs(pids) ?? 0) - before < quietUs) return;
    }
  }

  /** Resolves with the first status that passes the test. @throws Error if the node ends, or it takes too long */
  async until(node: LocalNode, test: (status: Status) => boolean): Promise<Status> {
    const deadline = performance.now() + longestWaitMs;
    while (performance.now() < deadline) {
      if (!node.running) throw new Error(`${node.name} has ended`);
      const status = await askNode<Status>(node.address, '/v1/cluster/status', { timeoutMs: statusTimeoutMs });
      if (status !== undefined && test(status)) return status;
      await this.wait(pollMs / 1000);
    }
    throw new Error(`${node.name} did not catch up within ${longestWaitMs / 60_000} minutes`);
  }

  get running(): LocalNode[] {
    return this.cluster.nodes.filter(({ running }) => running);
  }

  #endPhase(): Phase {
    const phase = this.load.endPhase();
    for (const [code, count] of Object.entries(phase.failed)) this.failed[code] = (this.failed[code] ?? 0) + count;
    return phase;
  }
}

function machineTimes(): { readonly idle: number; readonly all: number } {
  const sum = (times: readonly number[]): number => times.reduce((total, each) => total + each, 0);
  const times = cpus().map((cpu) => cpu.times);
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((each) => Object.values(each))) };
}
