/** What a workload of the cluster is: who takes part, and what each caller does again and again. */
import type { BulkClient, Client, OrderedClient } from '../clients/client.ts';
import type { WatchingClient } from '../clients/watching.ts';
import type { EngineName } from '../engines.ts';
import type { Speed } from '../run/job.ts';
import type { Records } from './records.ts';

export const manyCallers = 64;

export interface Workload {
  readonly name: string;
  /** Each waits for its operation before it begins the next. */
  readonly callers: number;
  readonly engines: readonly EngineName[];
  /** Ours then has TLS and tokens. */
  readonly tls?: true;
  /** The data is several times larger than the memory budget, and each read of the disk is delayed. */
  readonly cold?: true;
  /** It has far more keys than a node remembers, and their load takes minutes. */
  readonly wide?: true;
  /** A program that must be installed. */
  readonly program?: 'cc' | 'wrk';
  /** The one size of values that it is measured with; default all. */
  readonly valueBytes?: number;
  /** Brings the system to where the workload starts. */
  prepare(context: WorkloadContext): Promise<Work>;
}

export type Work = CallerWork | ProgramWork;

interface AnyWork {
  /** For the report, if the work has a client of its own. */
  readonly options?: string;
  /** Runs before each measurement, and does not count. */
  refill?(): Promise<unknown>;
  /** @throws if the system did not do what it said */
  finish?(): Promise<void>;
}

/** The work measures its operations itself, for example because another program sends them. */
export interface ProgramWork extends AnyWork {
  run(seconds: number): Promise<Speed>;
}

export interface CallerWork extends AnyWork {
  /** For the report: how much more memory the most loaded node holds for each key that the work watches. */
  readonly bytesPerKey?: number | undefined;
  operate(caller: number): Promise<unknown>;
  /** How many operations count so far, where a call may have no effect, or works on many keys. */
  applied?(): number;
}

export interface WorkloadContext {
  readonly addresses: readonly string[];
  /** Where our nodes serve Redis clients. Undefined for other systems. */
  readonly redisAddresses?: readonly string[] | undefined;
  /** One for all callers. */
  readonly client: Client;
  readonly records: Records;
  /** The number of keys of a wide workload. */
  readonly wideKeys: number;
  /** How long new nodes must work until their code is compiled. */
  readonly runInSeconds: number;
  /** Resolves when every record is stored. */
  readonly store: () => Promise<void>;
  /** Stores every record, and then reads and writes for `runInSeconds`. */
  readonly load: () => Promise<void>;
  /** The same by linearizable writes. */
  readonly loadOrdered: () => Promise<void>;
  /** @param name of a keyspace or a table, which is created if it is missing */
  readonly openBulk: (name: string) => Promise<BulkClient>;
  readonly openOrdered: () => Promise<OrderedClient>;
  /** The memory of each node after a garbage collection. Empty for other systems than ours. */
  readonly heldBytes: () => Promise<number[]>;
  readonly openWatching: (keepsChanges: boolean) => Promise<WatchingClient>;
}
