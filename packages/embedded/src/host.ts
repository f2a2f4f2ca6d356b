/**
 * A running store, as its clients see it. Bundlers and development servers load several copies of this package into one process, and these
 * share a host. So it passes only bytes and plain values, and a change of it needs a new `hostVersion`.
 */
import type { Transport } from '@kv/client-sdk';
import type { MemberConfig } from '@kv/cluster-node';
import { DirectGets, type GetDirectly } from './direct-gets.ts';
import type { EmbeddedCluster } from './embedded-cluster.ts';
import { erase } from './erase.ts';
import { EmbeddedError } from './errors.ts';
import type { Clocks } from './time.ts';

export const hostVersion = 3;

export interface EmbeddedNode {
  /** Such as `node-2`. Receipts use this name. */
  readonly name: string;
  readonly running: boolean;
  /** Cuts the node off and stops it. It keeps its data. Does nothing if the node is stopped. */
  stop(): Promise<void>;
  /** Resolves when the node serves again, and the running nodes see each other. @throws EmbeddedError */
  start(): Promise<void>;
}

export interface ServeOptions {
  /** Default 7400; 0 takes a free one. */
  readonly port?: number | undefined;
}

export interface Serving {
  /** For `connect` and `KV_URL`. */
  readonly url: string;
  /** For a browser. */
  readonly dashboard: string;
}

export interface Host {
  readonly addresses: readonly string[];
  readonly transport: Transport;
  /** Undefined if the store has several nodes. */
  readonly getDirectly: GetDirectly | undefined;
  readonly clocks: Clocks;
  readonly nodes: readonly EmbeddedNode[];
  backup(folder: string): Promise<void>;
  serve(port: number | undefined): Promise<Serving>;
  erase(): Promise<void>;
  /** Each opener calls it once. */
  close(): Promise<void>;
}

/** Starts all members. The result can neither make a backup nor serve: that needs a folder. @throws EmbeddedError */
export async function startHost(cluster: EmbeddedCluster): Promise<Host> {
  const { members, network: transport, clocks } = cluster;
  try {
    await cluster.start(members);
  } catch (error) {
    await cluster.close();
    throw error;
  }
  const nodeOf = (member: MemberConfig): EmbeddedNode => ({
    name: member.name,
    get running() {
      return cluster.isRunning(member.id);
    },
    stop: () => cluster.stop(member),
    start: () => cluster.start([member]),
  });
  const inMemory = 'needs a store in a directory: pass the option data to openKv';
  const gets = new DirectGets(transport, clocks.member);
  return {
    getDirectly: members.length === 1 ? (header, get) => gets.get(header, get) : undefined,
    ...{ transport, clocks, addresses: members.map(({ address }) => address), nodes: members.map(nodeOf) },
    backup: () => Promise.reject(new EmbeddedError('BACKUP_FAILED', `backup ${inMemory}`)),
    serve: () => Promise.reject(new EmbeddedError('SERVE_FAILED', `serve ${inMemory}`)),
    erase: () => erase(cluster),
    close: () => cluster.close(),
  };
}
