/** The client that `connect` and `createClient` return. It opens keyspaces. */
import { Home } from '../routing/home.ts';
import { NodeShares } from '../routing/node-shares.ts';
import { atSeeds } from '../routing/placement.ts';
import { quickReplicas } from '../routing/quick-replicas.ts';
import { onRing } from '../routing/ring-placement.ts';
import type { ClusterInfo } from '../routing/topology-view.ts';
import type { Observer } from '../telemetry/observer.ts';
import { Compression } from '../transport/compression.ts';
import type { ClientPorts } from '../transport/ports.ts';
import { type ConnectTarget, parseTarget } from '../transport/target.ts';
import { RequestPages } from '../transport/request-pages.ts';
import { isWebSocketUrl } from '../transport/web-socket-url.ts';
import { isPlain } from '../values/json-flaw.ts';
import type { Key } from '../values/key.ts';
import { checkFunction, checkKeyspaceName, checkOptions, optionNames } from '../values/option-names.ts';
import { checkTimeout } from '../values/options.ts';
import type { SchemaInput, SchemaOutput, StandardSchema } from '../values/standard-schema.ts';
import type { IsAltered, Stored } from '../values/stored.ts';
import type { TemporalDuration } from '../values/temporal.ts';
import type { ClusterView } from './calls.ts';
import { Cluster, type ReplacedParts } from './cluster.ts';
import type { KeyspaceOptions } from './keyspace-options.ts';
import { Keyspace } from './keyspace.ts';
import { Keyspaces } from './keyspaces.ts';

export interface CloseOptions {
  /** How long to wait for calls in flight, in milliseconds. Default: they fail at once. */
  readonly timeoutMs?: number | TemporalDuration | undefined;
}

type PlainKeyspaceOptions<Value> = KeyspaceOptions<Value> & { readonly schema?: undefined };

export class KvClient implements AsyncDisposable {
  readonly #cluster: Cluster;

  /** Programs call `connect` or `createClient` instead of this constructor. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    // `@kv/collections` reads this internal property to time its retries with the client's timers, which tests do not fake.
    Object.defineProperty(this, Symbol.for('kv.ports'), { value: cluster.locking.ports });
  }

  /** @throws KvError NOT_READY before the first connection */
  get cluster(): ClusterInfo {
    return this.#cluster.topology.info;
  }

  /** Lists, creates, alters and drops keyspaces. */
  get keyspaces(): Keyspaces {
    return new Keyspaces(this.#cluster);
  }

  /** Opens a keyspace whose reads return the stored bytes, whatever their content type says. */
  keyspace<Value extends Uint8Array = Uint8Array, ListedKey extends Key = Key>(
    name: string,
    options: PlainKeyspaceOptions<Value> & { readonly raw: true },
  ): Keyspace<Value, Value, ListedKey>;
  /**
   * Opens a keyspace whose values change their type in storage: a Date is read back as text, for example. The client
   * does not check the values.
   */
  keyspace<Value, ListedKey extends Key = Key>(
    this: IsAltered<Value> extends true ? KvClient : never,
    name?: string,
    options?: PlainKeyspaceOptions<Stored<Value>>,
  ): Keyspace<Stored<Value>, Value | Stored<Value>, ListedKey>;
  /**
   * Opens a keyspace. If all its keys are text, `keyspace<Value, string>` lists them as strings. The client trusts both
   * types and checks neither.
   */
  keyspace<Value = unknown, ListedKey extends Key = Key>(
    name?: string,
    options?: PlainKeyspaceOptions<Value>,
  ): Keyspace<Value, Value, ListedKey>;
  /**
   * Opens a keyspace whose values a schema checks. A valid value is stored as it was given. Reads run the schema again,
   * with its defaults and transformations.
   */
  keyspace<Schema extends StandardSchema, ListedKey extends Key = Key>(
    name: string,
    options: KeyspaceOptions<SchemaOutput<Schema>> & { readonly schema: Schema },
  ): Keyspace<SchemaOutput<Schema>, SchemaInput<Schema>, ListedKey>;
  keyspace(name = 'default', options: KeyspaceOptions<unknown> = {}): Keyspace {
    checkKeyspaceName(name);
    const cluster: ClusterView = this.#cluster;
    return new Keyspace(cluster, name, options);
  }

  /**
   * Reports each finished call, and each node that is lost or found, to the observer. Returns a function that removes
   * the observer, as `using` does.
   * @throws KvError INVALID_OPTION
   */
  observe(observer: Observer): (() => void) & Disposable {
    // Check the property names only of a plain object, because a class instance may have other fields besides the handlers.
    const isInstance = typeof observer === 'object' && observer !== null && !isPlain(observer);
    if (!isInstance) checkOptions(observer, optionNames.observer);
    const remove = this.#cluster.observers.add(observer);
    return Object.assign(remove, { [Symbol.dispose]: remove });
  }

  /**
   * Refuses new calls and closes every connection. Calls in flight fail, at once or after `timeoutMs`. Idempotent.
   * @throws KvError INVALID_TIMEOUT
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkOptions(options, optionNames.close);
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) await this.#cluster.calls.end(checkTimeout(timeoutMs));
    this.#cluster.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * Gives `PageWriter` and `BackdatedWriter` the cluster of a client. It is not a field of the client, because a field would be public and
 * would be included in every bundle.
 */
export const clustersOfClients: WeakMap<KvClient, Cluster> = /* @__PURE__ */ new WeakMap();

/**
 * Connects over the given ports.
 * @throws KvError INVALID_TARGET, INVALID_OPTION, UNREACHABLE
 */
export async function connectWith(ports: ClientPorts, target: ConnectTarget): Promise<KvClient> {
  const cluster = clusterAt(ports, target);
  await cluster.connect();
  const client = new KvClient(cluster);
  clustersOfClients.set(client, cluster);
  return client;
}

/**
 * Makes a client over the given ports. It connects at its first call.
 * @throws KvError INVALID_TARGET, INVALID_OPTION
 */
export function createClientWith(ports: ClientPorts, target: ConnectTarget): KvClient {
  return new KvClient(clusterAt(ports, target));
}

const portMethods = {
  clock: ['wallMs', 'monotonicMs'],
  timers: ['set'],
  random: ['next', 'bytes'],
  transport: ['open'],
};

export function clusterAt(ports: ClientPorts, given: ConnectTarget, replaced?: ReplacedParts): Cluster {
  for (const [port, methods] of Object.entries(portMethods)) {
    const implementation = Object(ports?.[port as keyof ClientPorts]) as Record<string, unknown>;
    for (const method of methods) checkFunction(`ports.${port}.${method}`, implementation[method]);
  }
  const target = parseTarget(given);
  const placing = target.nodes.some(isWebSocketUrl) ? { place: atSeeds } : { place: onRing, Home, Shares: NodeShares };
  const { decompress } = ports;
  const compression =
    decompress && target.compression !== false ? new Compression(decompress, target.compression === true) : undefined;
  return new Cluster(ports, target, {
    ...placing,
    quick: quickReplicas,
    compression,
    Pages: RequestPages,
    ...replaced,
  });
}
