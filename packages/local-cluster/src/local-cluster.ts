/** A cluster of real nodes on this machine: one process each, on the loopback address, over one data folder. */
import { existsSync } from 'node:fs';
import { askToLeave, type Credentials, fetchStatus, type MemberStatus } from '@kv/admin-client';
import { inventCluster, numberOf, readCluster, writeCluster } from './cluster-file.ts';
import type { CommandLines, Launcher } from './command-lines.ts';
import { DataFolder } from './data-folder.ts';
import { asLocalClusterError, LocalClusterError } from './errors.ts';
import { findDoubt } from './find-doubt.ts';
import { clusterLimits } from './limits.ts';
import { LocalNode, requireStopped } from './local-node.ts';
import { describeExit, type NodeLaunch } from './node-process.ts';
import { findNodeProgram, nextNumber, openNewNode, unknownNode } from './open-node.ts';
import { findFreePorts, requireFreePorts, row } from './ports.ts';
import { claim, release } from './process-file.ts';
import { layOutTopology, readTopology, writeTopology } from './topology-file.ts';

export interface LocalClusterOptions {
  /** Of a new cluster, within `clusterLimits`. One that there is starts with those that it has. Default 3. */
  readonly nodes?: number;
  /** Of node 1; the others follow. `'free'` takes a row of free ports. Default 7400. */
  readonly port?: number | 'free';
  /** Where all nodes are reached. Default `127.0.0.1`. On any other address they need certificates, see `credentials`. */
  readonly host?: string;
  /** Of nodes that speak TLS, which `launch` or `environment` tells them: with what they are asked how they are. */
  readonly credentials?: Credentials | undefined;
  /** The data folder; made if it does not exist. One cluster at a time runs over it. */
  readonly data: string;
  /** The node's main script. Default: the built `apps/node` of this workspace. */
  readonly program?: string;
  /** Receives one line for each thing that happened. */
  readonly log?: (line: string) => void;
  /**
   * Says for each node, once and before the first of them starts, what is put between it and its world. Default: nothing.
   * A node that is told to listen elsewhere (`KV_LISTEN`) is reached through whatever listens on its address.
   */
  readonly launch?: (node: LaunchedNode) => NodeLaunch | Promise<NodeLaunch>;
  /** Variables that every node has beside those of this process, also one that joins later. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The commands that hints name. Default: the npm scripts of this workspace. */
  readonly launcher?: Launcher;
  /** Ends a start that is under way: what runs is stopped, and `start` rejects. */
  readonly signal?: AbortSignal;
}

/** A node that is about to be launched. */
export interface LaunchedNode {
  /** 1 for the first. */
  readonly number: number;
  readonly id: string;
  readonly name: string;
  /** `host:port`, where the others look for it. */
  readonly address: string;
  /** Absolute path of its own folder, which may not exist yet. */
  readonly folder: string;
}

const defaultNodes = 3;
const defaultPort = 7400;

export class LocalCluster implements AsyncDisposable {
  /** Absolute path of the data folder. */
  readonly data: string;
  readonly #folder: DataFolder;
  readonly #program: string;
  readonly #environment: NodeLaunch['environment'];
  readonly #credentials: Credentials | undefined;
  #nodes: readonly LocalNode[];
  /** On its way into the cluster. */
  #joining: LocalNode | undefined;
  #stopped: Promise<void> | undefined;

  private constructor(
    folder: DataFolder,
    program: string,
    nodes: readonly LocalNode[],
    { environment, credentials }: Pick<LocalClusterOptions, 'environment' | 'credentials'>,
  ) {
    this.#folder = folder;
    this.#program = program;
    this.#nodes = nodes;
    this.#environment = environment;
    this.#credentials = credentials;
    this.data = folder.path;
  }

  /** In the order of their numbers. */
  get nodes(): readonly LocalNode[] {
    return this.#nodes;
  }

  /**
   * Starts every node and waits until each listens; `waitReady` waits until they see each other. On any failure
   * nothing is left running, and a `LocalClusterError` says in one line what to do.
   */
  static async start(options: LocalClusterOptions): Promise<LocalCluster> {
    checkOptions(options);
    const folder = new DataFolder(options.data, options);
    const program = findNodeProgram(options.program);
    folder.prepare();
    const claimed = claim(folder.lockFile);
    if (claimed.type === 'held') throw await inUse(folder, claimed.holder.process.pid, options.nodes);
    try {
      return await LocalCluster.#startClaimed(folder, program, options);
    } catch (error) {
      release(folder.lockFile, process.pid);
      throw error;
    }
  }

  static async #startClaimed(folder: DataFolder, program: string, options: LocalClusterOptions): Promise<LocalCluster> {
    const remembered = readCluster(folder);
    const settled = remembered ?? inventCluster(options.nodes ?? defaultNodes);
    await Promise.all(settled.members.map(({ name }) => requireStopped(folder, name)));
    const numbers = settled.members.map(({ name }) => numberOf(name));
    const last = Math.max(...numbers);
    const { port = defaultPort } = options;
    const places = port === 'free' ? await findFreePorts(last) : row(port, last);
    const ports = numbers.map((number) => places[number - 1] ?? 0);
    if (port !== 'free') await requireFreePorts(ports, folder.commands);
    // Nothing is remembered of a first start that was refused.
    if (remembered === undefined) writeCluster(folder, settled);
    const topology = layOutTopology(settled, ports, options.host);
    writeTopology(folder, topology);
    const nodes = await Promise.all(
      topology.members.map(async (member) => {
        const { id, name, address } = member;
        const launched = { number: numberOf(name), id, name, address, folder: folder.nodeFolder(name) };
        const launch = (await options.launch?.(launched)) ?? {};
        const environment = { ...options.environment, ...launch.environment };
        return new LocalNode({ member, folder, program, launch: { ...launch, environment } });
      }),
    );
    const cluster = new LocalCluster(folder, program, nodes, options);
    options.signal?.throwIfAborted();
    await cluster.#startNodes(options);
    return cluster;
  }

  async #startNodes({ log, signal }: LocalClusterOptions): Promise<void> {
    const starts = this.nodes.map(async (node) => {
      await node.start();
      log?.(`${node.name} listens on ${node.address} (process ${node.pid})`);
    });
    // Every process must exist before it can be stopped, so the other starts are seen to their end first.
    const stop = async (): Promise<void> => {
      await this.#stopNodes();
      await Promise.allSettled(starts);
      await this.#stopNodes();
    };
    const abort = (): void => void stop();
    signal?.addEventListener('abort', abort);
    try {
      await Promise.all(starts);
      // What was aborted while the last node told that it listens is on its way down.
      signal?.throwIfAborted();
    } catch (error) {
      await stop();
      throw error;
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  /** Number 1 is the first. Throws `UNKNOWN_NODE`. */
  node(number: number): LocalNode {
    const node = this.nodes.find((each) => each.number === number);
    if (node === undefined) throw unknownNode(number, this.nodes);
    return node;
  }

  /** One more node. Resolves when it listens; it takes over its part of the data after that. */
  async join(): Promise<LocalNode> {
    const number = nextNumber(this.nodes);
    const node = await openNewNode(this.#folder, this.#program, number, this.#launch);
    if (this.#stopped !== undefined) throw new LocalClusterError('NODE_FAILED', 'the cluster was stopped');
    this.#joining = node;
    try {
      await node.start();
      this.follow();
      return node;
    } finally {
      this.#joining = undefined;
    }
  }

  get #known(): readonly LocalNode[] {
    return this.#joining === undefined ? this.#nodes : [...this.#nodes, this.#joining];
  }

  get #launch(): NodeLaunch {
    return this.#environment === undefined ? {} : { environment: this.#environment };
  }

  /** Has a node give all its data to the others, and resolves when it has ended and its folder is gone. Throws `NODES_DIFFER`. */
  async leave(number: number): Promise<void> {
    const node = this.node(number);
    const { exited } = node;
    await this.dismiss(number);
    const exit = await exited;
    if (exit.how !== 'left') throw new LocalClusterError('NODE_FAILED', `${node.name} ${describeExit(exit)}`);
    this.follow();
  }

  /** Makes a node leave, as `leave` does, but does not wait for its end. Another terminal may have started it. */
  async dismiss(number: number): Promise<void> {
    const node = this.node(number);
    const other = this.nodes.find((each) => each !== node && each.running) ?? node;
    await askToLeave(other.address, node.name).catch(asLocalClusterError);
  }

  /** Takes in the members that joined or left by word of others. */
  follow(): void {
    if (!existsSync(this.#folder.topologyFile)) return;
    const [folder, program, launch] = [this.#folder, this.#program, this.#launch];
    const known = this.#known;
    this.#nodes = readTopology(folder).members.map(
      (member) => known.find(({ id }) => id === member.id) ?? new LocalNode({ member, folder, program, launch }),
    );
  }

  /**
   * Waits until every node sees every member alive, and answers the members as the first one sees them. Throws
   * `NODE_FAILED` as soon as a node is not running, `NOT_READY` with the reason after `patienceMs`.
   */
  async waitReady(patienceMs = 60_000): Promise<readonly MemberStatus[]> {
    const deadline = performance.now() + patienceMs;
    for (;;) {
      const stopped = this.nodes.find((node) => !node.running);
      // It had given its data to the others before this start, and learned only now that it has left.
      if (stopped !== undefined && (await stopped.hasLeft())) this.follow();
      else if (stopped !== undefined) throw new LocalClusterError('NODE_FAILED', `${stopped.name} is not running`);
      const statuses = new Map(
        await Promise.all(this.nodes.map(async ({ id, address }) => [id, await this.#ask(address)] as const)),
      );
      const doubt = findDoubt(this.nodes, statuses);
      if (doubt === undefined) return statuses.get(this.nodes[0]?.id ?? '') ?? [];
      if (performance.now() > deadline) {
        throw new LocalClusterError(
          'NOT_READY',
          `after ${Math.round(patienceMs / 1000)} s not every node sees the others: ${doubt} (logs: ${this.data})`,
        );
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  #ask(address: string): Promise<readonly MemberStatus[] | undefined> {
    return fetchStatus(address, undefined, this.#credentials);
  }

  /** The commands that work on this cluster, as it was asked for: for hints. */
  get commands(): CommandLines {
    return this.#folder.commands;
  }

  /** Ends every node cleanly, by force where that takes more than 10 s, and gives the data folder free. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stopNodes().finally(() => release(this.#folder.lockFile, process.pid));
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stopNodes(): Promise<void> {
    await Promise.all(this.#known.map((node) => node.stop()));
  }
}

function checkOptions({ nodes, port }: LocalClusterOptions): void {
  for (const [name, value] of Object.entries({ nodes, port })) {
    const { from, to } = clusterLimits[name as keyof typeof clusterLimits];
    if (typeof value !== 'number' || (Number.isInteger(value) && value >= from && value <= to)) continue;
    throw new LocalClusterError('INVALID_OPTION', `${name} must be a whole number from ${from} to ${to}, got ${value}`);
  }
}

async function inUse(folder: DataFolder, pid: number, nodes = defaultNodes): Promise<LocalClusterError> {
  const [port] = await findFreePorts(nodes);
  return new LocalClusterError(
    'DATA_IN_USE',
    `${folder.path} is in use by a running cluster (process ${pid}): stop that one, or choose another folder and ` +
      `other ports: ${folder.commands.startElsewhere({ port })}`,
  );
}
