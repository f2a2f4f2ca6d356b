/** Three nodes of a system, on free ports of the loopback address, over a folder of their own. */
import type { SlowDisk } from '../../measurement/slow-disk.ts';
import type { EngineName } from '../engines.ts';
import { startCeiling } from './ceiling.ts';
import { startEtcd } from './etcd.ts';
import { startHono } from './hono.ts';
import { startMongodb } from './mongodb.ts';
import { startOurs } from './ours.ts';
import { startPostgres } from './postgres.ts';
import { startValkey } from './valkey.ts';

/** With what a client comes in where nodes speak TLS. */
export interface Access {
  /** As PEM. */
  readonly ca: string;
  readonly token: string;
}

export interface Servers {
  /** `host:port` of each node. */
  readonly addresses: readonly string[];
  /** Where our nodes serve Redis clients. */
  readonly redisAddresses?: readonly string[];
  readonly pids: readonly number[];
  /** Where our nodes report their memory, see `held-memory.ts`. */
  readonly heapFolder?: string;
  /** Absent: they speak without TLS. */
  readonly access?: Access;
  stop(): Promise<void>;
}

export interface ServerOptions {
  /** Exists, and holds no data. */
  readonly folder: string;
  /** The memory budget of each of our nodes, and the cache of each server of MongoDB and PostgreSQL. */
  readonly memoryBudgetMib: number;
  /** The nodes read their data from this disk. */
  readonly disk?: SlowDisk | undefined;
  /** Where nodes that run on Node write their processor profiles when they end. */
  readonly profiles?: string | undefined;
  /** With TLS and tokens, which only ours has. */
  readonly tls?: boolean;
  /** The main script of our nodes. Default: that of this checkout. */
  readonly program?: string | undefined;
  /** Ends a start that is under way. */
  readonly signal: AbortSignal;
}

/** The benches set a budget, because the default of a node depends on the machine. */
export const usualMemoryBudgetMib = 256;

const starts: Readonly<Record<EngineName, (options: ServerOptions) => Promise<Servers>>> = {
  ours: startOurs,
  baseline: startOurs,
  plain: startOurs,
  etcd: startEtcd,
  valkey: startValkey,
  mongodb: startMongodb,
  postgres: startPostgres,
  ceiling: startCeiling,
  hono: startHono,
};

export function startServers(engine: EngineName, options: ServerOptions): Promise<Servers> {
  return starts[engine](options);
}
