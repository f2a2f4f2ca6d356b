/**
 * `kv/testing`: a cluster of real processes for the end-to-end tests of an application.
 * @packageDocumentation
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LocalCluster, LocalClusterError, type LocalNode } from '@kv/local-cluster';
import { nodeProgram } from './command-line/installation.ts';

export interface TestClusterOptions {
  /** The number of nodes. Default: 3. */
  readonly nodes?: number;
  /** In place of `nodes`: the number of nodes in each data centre, such as `{ berlin: 3, paris: 3 }`. */
  readonly dataCentres?: Readonly<Record<string, number>>;
}

export interface TestNode {
  /** The `host:port` of the node, also for HTTP. It stays the same after a restart. */
  readonly address: string;
  /** Ends the process with SIGKILL, and resolves when it has exited. Its data stays. */
  kill(): Promise<void>;
  /** Stops the node if it runs, starts it on its data, and resolves when it serves. */
  restart(): Promise<void>;
}

/** Its methods act on all of its nodes at once. */
export interface TestDataCentre extends Omit<TestNode, 'address'> {
  /** The argument for `connect`, for a client in this data centre. It names these nodes first, and then the others. */
  readonly url: string;
}

export interface TestCluster extends AsyncDisposable {
  /** The argument for `connect`. It names all nodes. */
  readonly url: string;
  /** The first node has the number 1. Throws an error with the code `UNKNOWN_NODE`. */
  node(number: number): TestNode;
  /** Throws an error with the code `UNKNOWN_NODE` if no node is in it. */
  dataCentre(name: string): TestDataCentre;
  /** Stops all nodes and deletes their data. Idempotent. */
  close(): Promise<void>;
}

/**
 * Starts nodes on free ports of the loopback address, in a temporary directory, and resolves when all serve. The nodes
 * also stop if this process dies. After a failed start the directory stays, because the error names the logs in it.
 */
export async function startCluster(options?: TestClusterOptions): Promise<TestCluster> {
  const { dataCentres } = options ?? {};
  const nodes = options?.nodes ?? (dataCentres === undefined ? 3 : undefined);
  if (typeof (options ?? {}) !== 'object' || typeof (nodes ?? 0) !== 'number') {
    throw new LocalClusterError('INVALID_OPTION', 'startCluster takes options such as { nodes: 3 }');
  }
  const data = await mkdtemp(join(tmpdir(), 'kv-test-'));
  const size = { ...(nodes !== undefined && { nodes }), ...(dataCentres !== undefined && { dataCentres }) };
  const cluster = await LocalCluster.start({ ...size, data, port: 'free', program: nodeProgram() });
  try {
    await cluster.waitReady();
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  const close = async (): Promise<void> => {
    await cluster.stop();
    await rm(data, { recursive: true, force: true });
  };
  return {
    url: urlOf(cluster.nodes),
    node: (number) => testNodeOf(cluster.node(number)),
    dataCentre: (name) => testDataCentreOf(name, cluster.nodes),
    close,
    [Symbol.asyncDispose]: close,
  };
}

function urlOf(nodes: readonly LocalNode[]): string {
  return `kv://${nodes.map(({ address }) => address).join(',')}`;
}

function testDataCentreOf(name: string, all: readonly LocalNode[]): TestDataCentre {
  const own = all.filter(({ dataCentre }) => dataCentre === name);
  if (own.length === 0)
    throw new LocalClusterError('UNKNOWN_NODE', `no node is in the data centre ${JSON.stringify(name)}`);
  const nodes = own.map(testNodeOf);
  return {
    url: urlOf([...own, ...all.filter((node) => !own.includes(node))]),
    kill: async () => void (await Promise.all(nodes.map((node) => node.kill()))),
    restart: async () => void (await Promise.all(nodes.map((node) => node.restart()))),
  };
}

function testNodeOf(node: LocalNode): TestNode {
  return {
    address: node.address,
    async kill() {
      node.kill('SIGKILL');
      await node.exited;
    },
    restart: () => node.restart(),
  };
}
