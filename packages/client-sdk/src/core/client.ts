/** What `connect` gives: the way to a cluster's keyspaces. */
import type { TopologyKeyspace } from '@kv/wire';
import { Cluster, type ClusterView } from './cluster.ts';
import { atCaller } from './errors.ts';
import { isPlain } from './json-flaw.ts';
import { Keyspace, type KeyspaceOptions } from './keyspace.ts';
import { Keyspaces } from './keyspaces.ts';
import type { Observer } from './observer.ts';
import { checkOptions, optionNames } from './option-names.ts';
import { checkTimeout } from './options.ts';
import type { ClientPorts } from './ports.ts';
import type { SchemaInput, SchemaOutput, StandardSchema } from './standard-schema.ts';
import type { IsAltered, Stored } from './stored.ts';
import { type ConnectOptions, parseTarget } from './target.ts';

/** The cluster as the client last heard of it. */
export interface ClusterInfo {
  readonly id: string;
  /** Raised with every change of who owns what. */
  readonly epoch: number;
  readonly members: readonly { readonly id: string; readonly name: string; readonly address: string }[];
  readonly keyspaces: readonly KeyspaceInfo[];
}

/** A keyspace as the client last heard of it. */
export interface KeyspaceInfo extends Omit<TopologyKeyspace, 'id' | 'since' | 'ttlMs'> {
  /** The time to live of values whose writer names none, in milliseconds; 0: for ever. */
  readonly ttlMs: number;
}

export interface CloseOptions {
  /** How long calls under way may go on, in milliseconds. Default: not at all. */
  readonly timeoutMs?: number | undefined;
}

type PlainKeyspaceOptions<Value> = KeyspaceOptions<Value> & { readonly schema?: undefined };

export class KvClient implements AsyncDisposable {
  readonly #cluster: Cluster;

  /** Connected already; use {@link connectWith}, or `connect` of the platform. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get cluster(): ClusterInfo {
    return this.#cluster.topology.info;
  }

  /** What keyspaces there are, and their lives. */
  get keyspaces(): Keyspaces {
    return new Keyspaces(this.#cluster);
  }

  /**
   * A keyspace whose values the caller vouches for, and which are read as something else than they are written: a Date as text,
   * for instance.
   */
  keyspace<Value>(
    this: IsAltered<Value> extends true ? KvClient : never,
    name?: string,
    options?: PlainKeyspaceOptions<Stored<Value>>,
  ): Keyspace<Stored<Value>, Value | Stored<Value>>;
  /** A keyspace whose values the caller vouches for. */
  keyspace<Value = unknown>(name?: string, options?: PlainKeyspaceOptions<Value>): Keyspace<Value>;
  /**
   * A keyspace whose values a schema checks: values are stored as they are given once they pass, and pass through the
   * schema again, with its defaults and transformations, when they are read.
   */
  keyspace<Schema extends StandardSchema>(
    name: string,
    options: KeyspaceOptions<SchemaOutput<Schema>> & { readonly schema: Schema },
  ): Keyspace<SchemaOutput<Schema>, SchemaInput<Schema>>;
  keyspace(name = 'default', options: KeyspaceOptions<unknown> = {}): Keyspace {
    const cluster: ClusterView = this.#cluster;
    return new Keyspace(cluster, name, options);
  }

  /**
   * Has an observer told of every call that ends, and of nodes that are lost and found. Returns what ends that.
   * @throws KvError INVALID_OPTION
   */
  observe(observer: Observer): () => void {
    // An instance of a class has fields of its own.
    const isInstance = typeof observer === 'object' && observer !== null && !isPlain(observer);
    if (!isInstance) checkOptions(observer, optionNames.observer);
    return this.#cluster.observers.add(observer);
  }

  /**
   * Closes every connection. Calls under way fail, or with `timeoutMs` may go on for so long; none begins any more. Idempotent.
   * @throws KvError INVALID_TIMEOUT
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkOptions(options, optionNames.close);
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) {
      checkTimeout(timeoutMs);
      await this.#cluster.calls.end(timeoutMs);
    }
    this.#cluster.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * Connects over the given ports.
 * @throws KvError INVALID_TARGET, INVALID_OPTION, UNREACHABLE
 */
export async function connectWith(ports: ClientPorts, target: string | ConnectOptions): Promise<KvClient> {
  try {
    const cluster = new Cluster(ports, parseTarget(target));
    await cluster.connect();
    return new KvClient(cluster);
  } catch (error) {
    throw atCaller(error);
  }
}
