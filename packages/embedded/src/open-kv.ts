/** Opens a store, starts its members, and connects a client to them. */
import { randomBytes } from 'node:crypto';
import { type ClientPorts, type CloseOptions, connectWith, type KvClient } from '@kv/client-sdk';
import { EmbeddedCluster } from './embedded-cluster.ts';
import { EmbeddedError } from './errors.ts';
import { memoryStore } from './memory-store.ts';
import { checkOptions, type OpenKvOptions } from './options.ts';
import type { Store } from './store.ts';
import { foregroundTimers } from './time.ts';

export interface EmbeddedNode {
  /** Such as `node-2`. Receipts use this name. */
  readonly name: string;
  readonly running: boolean;
  /** Cuts the node off and stops it. It keeps its data. Does nothing if the node is stopped. */
  stop(): Promise<void>;
  /** Resolves when the node serves again, and the running nodes see each other. @throws EmbeddedError */
  start(): Promise<void>;
}

/** The client of `connect`. Its `close` also stops the nodes, and frees the folder or the memory. */
export interface EmbeddedKv extends KvClient {
  readonly nodes: readonly EmbeddedNode[];
  /** @param number 1 for the first node @throws EmbeddedError UNKNOWN_NODE */
  node(number: number): EmbeddedNode;
}

const defaultMemoryBudget = 32;

/** The warnings that this process has emitted. Each is emitted once. */
const warned = new Set<string>();

/**
 * Opens a store in this process: in memory, or durable in the folder `data`.
 * @throws EmbeddedError
 */
export async function openKv(options: OpenKvOptions = {}): Promise<EmbeddedKv> {
  checkOptions(options);
  const { data, nodes = 1, memoryBudget = defaultMemoryBudget, timeoutMs, tracer } = options;
  const store = data === undefined ? memoryStore(nodes) : await (await import('./folder-store.ts')).folderStore(data);
  const cluster = new EmbeddedCluster(store, memoryBudget);
  try {
    const { members } = store.topology;
    await cluster.start(members);
    const target = { nodes: members.map(({ address }) => address), timeoutMs, tracer };
    return withNodes(await connectWith(clientPorts(store, cluster), target), store, cluster);
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

function clientPorts({ clocks }: Store, { network }: EmbeddedCluster): ClientPorts {
  return {
    clock: clocks.client,
    timers: foregroundTimers,
    random: { next: () => Math.random(), bytes: (count) => randomBytes(count) },
    transport: network,
    warn(code, message) {
      if (!warned.has(message)) process.emitWarning(message, { code });
      warned.add(message);
    },
  };
}

function withNodes(client: KvClient, { topology }: Store, cluster: EmbeddedCluster): EmbeddedKv {
  const nodes = topology.members.map((member) => ({
    name: member.name,
    get running() {
      return cluster.isRunning(member.id);
    },
    stop: () => cluster.stop(member),
    start: () => cluster.start([member]),
  }));
  const closeClient = client.close.bind(client);
  return Object.assign(client, {
    nodes,
    node(number: number): EmbeddedNode {
      const node = nodes[number - 1];
      if (node !== undefined) return node;
      throw new EmbeddedError('UNKNOWN_NODE', `there is no node ${number}: the numbers are 1 to ${nodes.length}`);
    },
    async close(options?: CloseOptions): Promise<void> {
      await closeClient(options);
      await cluster.close();
    },
  });
}
