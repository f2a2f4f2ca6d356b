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
}

export interface TestNode {
  /** The `host:port` of the node, also for HTTP. It stays the same after a restart. */
  readonly address: string;
  /** Ends the process with SIGKILL, and resolves when it has exited. Its data stays. */
  kill(): Promise<void>;
  /** Stops the node if it runs, starts it on its data, and resolves when it serves. */
  restart(): Promise<void>;
}

export interface TestCluster extends AsyncDisposable {
  /** The argument for `connect`. It names all nodes. */
  readonly url: string;
  /** The first node has the number 1. Throws an error with the code `UNKNOWN_NODE`. */
  node(number: number): TestNode;
  /** Stops all nodes and deletes their data. Idempotent. */
  close(): Promise<void>;
}

/**
 * Starts nodes on free ports of the loopback address, in a temporary directory, and resolves when all serve. The nodes
 * also stop if this process dies. After a failed start the directory stays, because the error names the logs in it.
 */
export async function startCluster(options?: TestClusterOptions): Promise<TestCluster> {
  const nodes = options?.nodes ?? 3;
  if (typeof (options ?? {}) !== 'object' || typeof nodes !== 'number') {
    throw new LocalClusterError('INVALID_OPTION', 'startCluster takes options such as { nodes: 3 }');
  }
  const data = await mkdtemp(join(tmpdir(), 'kv-test-'));
  const cluster = await LocalCluster.start({ nodes, data, port: 'free', program: nodeProgram() });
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
    url: `kv://${cluster.nodes.map(({ address }) => address).join(',')}`,
    node: (number) => testNodeOf(cluster.node(number)),
    close,
    [Symbol.asyncDispose]: close,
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
