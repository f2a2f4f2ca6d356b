/** What the process that holds the clients is told to do, and what it says back. */
import type { SlowDisk } from '../../measurement/slow-disk.ts';
import type { EngineName } from '../engines.ts';
import type { Access } from '../servers/servers.ts';

export interface System {
  readonly engine: EngineName;
  /** The checkout whose client drives the nodes. Default: this one. */
  readonly checkout?: string | undefined;
  readonly addresses: readonly string[];
  readonly redisAddresses?: readonly string[] | undefined;
  readonly access?: Access | undefined;
  /** The nodes, whose processor time is read. */
  readonly pids: readonly number[];
  /** Where our nodes report their memory. */
  readonly heapFolder?: string | undefined;
  /** The disk of the nodes, in a job with cold workloads. */
  readonly disk?: SlowDisk | undefined;
}

export interface Job {
  /** Several are measured by turns. */
  readonly systems: readonly System[];
  readonly valueBytes: number;
  readonly workloads: readonly string[];
  readonly effort: Effort;
  /** How often each workload is measured with these nodes. */
  readonly rounds: number;
}

export interface Effort {
  /** How long each workload is measured … */
  readonly seconds: number;
  /** … those without a figure to reach only for so long, if that is given … */
  readonly asideSeconds?: number | undefined;
  /** … after unmeasured stretches of this length, until it is warm … */
  readonly warmUpSeconds: number;
  /** … but at most so many. Default: none. */
  readonly maxWarmUps?: number;
  /** New nodes are read from and written to for so long before anything is measured: their code has to be compiled. */
  readonly runInSeconds: number;
  /** How many keys there are. */
  readonly records: number;
}

/** The figures of the clients. */
export interface Speed {
  readonly operations: number;
  readonly seconds: number;
  readonly opsPerSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  /** Processor time of the clients for one operation. */
  readonly clientCpuUs: number;
}

/** The cost of one operation for all nodes together. */
export interface Cost {
  /** Processor time of all threads, and of the kernel for them. Only Linux tells it. */
  readonly nodesCpuUs: number | undefined;
  /** Only a slow disk counts reads. Those of compactions and other background work count too. */
  readonly diskReadsPerOperation: number | undefined;
}

/** The names of all figures of {@link Speed} and {@link Cost}. */
export const measuredFigures: readonly (keyof (Speed & Cost))[] = [
  ...(['operations', 'seconds', 'opsPerSecond', 'p50Us', 'p99Us', 'p999Us'] as const),
  ...(['nodesCpuUs', 'clientCpuUs', 'diskReadsPerOperation'] as const),
];

export interface Measurement extends Speed, Cost {
  readonly options: string;
  /** See `CallerWork.bytesPerKey`. */
  readonly bytesPerKey?: number | undefined;
}

/** What one system did in one turn; the turns are counted from 0. */
export interface Turn {
  readonly engine: EngineName;
  readonly turn: number;
  readonly measurement: Measurement;
}

export type JobMessage =
  | { readonly type: 'begun'; readonly workload: string }
  | { readonly type: 'done'; readonly workload: string; readonly turns: readonly Turn[] }
  | { readonly type: 'failed'; readonly workload: string; readonly message: string };
