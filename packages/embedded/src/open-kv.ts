/** Opens a store, and connects a client to it. */
import { randomBytes } from 'node:crypto';
import { type ClientPorts, type CloseOptions, connectWith, type KvClient } from '@kv/client-sdk';
import { EmbeddedCluster } from './embedded-cluster.ts';
import { EmbeddedError } from './errors.ts';
import { type EmbeddedNode, type Host, type ServeOptions, type Serving, startHost } from './host.ts';
import { loadFolderHost } from './load-folder-host.ts';
import { memoryStore } from './memory-store.ts';
import { fitKeyspaces, fitQuorum } from './one-node.ts';
import { checkedFolder, checkedPort, checkOptions, type OpenKvOptions } from './options.ts';
import { foregroundTimers } from './time.ts';

/** The client of `connect`. The last `close` of a store also stops its nodes, and frees the folder or the memory. */
export interface EmbeddedKv extends KvClient {
  readonly nodes: readonly EmbeddedNode[];
  /** @param number 1 for the first node @throws EmbeddedError UNKNOWN_NODE */
  node(number: number): EmbeddedNode;
  /**
   * Copies a store in a folder, as it is at one moment, to a new folder that `openKv` and `kv start` can open. Calls go on meanwhile.
   * @throws EmbeddedError BACKUP_FAILED
   */
  backup(folder: string): Promise<void>;
  /**
   * Serves a store in a folder on 127.0.0.1 until it is closed, without authentication: for the command `kv`, the dashboard and `connect`.
   * @throws EmbeddedError SERVE_FAILED
   */
  serve(options?: ServeOptions): Promise<Serving>;
  /**
   * Removes from the store's files all values that were deleted, replaced, expired or dropped before the call, and the index keys of
   * deleted records. Calls go on meanwhile.
   * @throws EmbeddedError ERASE_FAILED, CLOSED
   */
  erase(): Promise<void>;
}

const defaultMemoryBudget = 32;

/** The warnings that this process has emitted. Each is emitted once. */
const warned = new Set<string>();

/**
 * Opens a store in this process: in memory, or durable in the folder `data`. Openers of the same folder share its store.
 * @throws EmbeddedError
 */
export async function openKv(options: OpenKvOptions = {}): Promise<EmbeddedKv> {
  const { eraseWithinMs, timeoutMs } = checkOptions(options);
  const { data, nodes = 1, memoryBudget = defaultMemoryBudget, tracer } = options;
  const settings = { memoryBudget, eraseWithinMs };
  const host =
    data === undefined
      ? await startHost(new EmbeddedCluster(memoryStore(nodes), settings))
      : await (await loadFolderHost()).openFolderHost(data, settings);
  try {
    return withHost(await connectWith(clientPorts(host), { nodes: host.addresses, timeoutMs, tracer }), host);
  } catch (error) {
    await host.close();
    throw error;
  }
}

function warn(code: string, message: string): void {
  if (!warned.has(message)) process.emitWarning(message, { code });
  warned.add(message);
}

function clientPorts({ clocks, transport, getDirectly, nodes }: Host): ClientPorts {
  return {
    clock: clocks.member,
    writeClock: clocks.client,
    dateOffsetMs: clocks.dateOffsetMs,
    timers: foregroundTimers,
    random: { next: () => Math.random(), bytes: (count) => randomBytes(count) },
    fitQuorum: nodes.length === 1 ? fitQuorum : undefined,
    transport,
    getDirectly,
    warn,
  };
}

function withHost(client: KvClient, host: Host): EmbeddedKv {
  let closing: Promise<void> | undefined;
  const whileOpen = async <Result>(run: () => Promise<Result>): Promise<Result> => {
    if (closing !== undefined) throw new EmbeddedError('CLOSED', 'the store was closed');
    return run();
  };
  // Other openers may still use the store, so a closed client must not start or stop its nodes.
  const nodes = host.nodes.map((node) => ({
    name: node.name,
    get running() {
      return node.running;
    },
    stop: async () => void (closing === undefined && (await node.stop())),
    start: () => whileOpen(() => node.start()),
  }));
  if (nodes.length === 1)
    Object.defineProperty(client, 'keyspaces', { value: fitKeyspaces(client.keyspaces), configurable: true });
  const closeClient = client.close.bind(client);
  return Object.assign(client, {
    nodes,
    node(number: number): EmbeddedNode {
      const node = nodes[number - 1];
      if (node !== undefined) return node;
      throw new EmbeddedError('UNKNOWN_NODE', `there is no node ${number}: the numbers are 1 to ${nodes.length}`);
    },
    backup: (folder: string) => whileOpen(() => host.backup(checkedFolder('the argument of backup', folder))),
    serve: (options: ServeOptions = {}) => whileOpen(() => host.serve(checkedPort(options))),
    erase: () => whileOpen(() => host.erase()),
    async close(options?: CloseOptions): Promise<void> {
      await closeClient(options);
      await (closing ??= host.close());
    },
  });
}
