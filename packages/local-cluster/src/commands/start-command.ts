/** `npm start` and `kv start`: starts a local cluster, reports when it is ready, and watches it until it is stopped. */
import type { MemberStatus } from '@kv/admin-client';
import { type Bounds, formatBounds } from '../cluster/command-lines.ts';
import { parseDataCentres } from '../cluster/data-centres.ts';
import { LocalClusterError } from '../cluster/errors.ts';
import { followAutoscaler } from './follow-autoscaler.ts';
import { LocalCluster, type LocalClusterOptions } from '../cluster/local-cluster.ts';
import { describeExit } from '../cluster/node-process.ts';
import { alignTable, type Terminal } from './terminal.ts';
import { TryItServer } from '../try-it/server.ts';
import { watchNodes } from './watch-nodes.ts';

export interface StartCommandOptions
  extends Pick<LocalClusterOptions, 'port' | 'redis' | 'cors' | 'healAfter' | 'program' | 'launcher'> {
  readonly data: string;
  /** The wanted number of nodes: more join, or the last ones leave. Default: the existing nodes, or 3. */
  readonly nodes?: number;
  /** In place of `nodes`: the nodes of a new cluster in each data centre, such as `berlin=3,paris=3`. */
  readonly dataCentres?: string;
  /** Lets the cluster choose its size within these bounds, by its load. A new cluster starts with the minimum. */
  readonly autoscale?: Bounds;
}

/** Returns the exit code: 0 after a requested stop, 1 if the cluster cannot start or has lost its last node. */
export async function startCommand(options: StartCommandOptions, terminal: Terminal): Promise<number> {
  const interrupted = new AbortController();
  let cluster: LocalCluster | undefined;
  terminal.onInterrupt(() => {
    // A second interrupt kills the nodes at once.
    if (interrupted.signal.aborted) cluster?.nodes.forEach((node) => node.kill('SIGKILL'));
    interrupted.abort();
  });
  const tryIt = await TryItServer.listen();
  try {
    const { dataCentres, ...given } = options;
    const { nodes, autoscale } = options;
    const spread = dataCentres !== undefined && { dataCentres: parseDataCentres(dataCentres) };
    const done = terminal.step('starting the nodes');
    const scaled = autoscale && {
      nodes: nodes ?? autoscale.from,
      // A node keeps its memory budget while it runs, so it leaves room for all that may come.
      environment: { KV_AUTOSCALE: formatBounds(autoscale), KV_NODES_ON_MACHINE: String(autoscale.to) },
    };
    cluster = await LocalCluster.start({
      ...given,
      ...spread,
      ...scaled,
      starter: tryIt.origin,
      signal: interrupted.signal,
    });
    const beginning = { nodes, started: done, isScaled: autoscale !== undefined };
    return await runCluster(cluster, beginning, tryIt, terminal, interrupted.signal);
  } catch (error) {
    if (interrupted.signal.aborted) {
      terminal.line('stopped');
      return 0;
    }
    if (!(error instanceof LocalClusterError)) throw error;
    terminal.problem(error.message, error.code);
    return 1;
  } finally {
    tryIt.close();
    await cluster?.stop();
  }
}

async function runCluster(
  cluster: LocalCluster,
  beginning: Beginning,
  tryIt: TryItServer,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const stopping = new Promise<'stop'>((resolve) => {
    if (signal.aborted) resolve('stop');
    signal.addEventListener('abort', () => resolve('stop'));
  });
  const members = await Promise.race([begin(cluster, beginning, terminal), stopping]);
  if (members !== 'stop') {
    tryIt.steer(cluster, beginning.isScaled);
    announce(cluster, members, terminal);
    const watched = new AbortController();
    if (beginning.isScaled) void followAutoscaler(cluster, terminal, AbortSignal.any([signal, watched.signal]));
    const end = await watchNodes(cluster, terminal, signal);
    watched.abort();
    // No button may start a node while the cluster stops.
    tryIt.close();
    if (end === 'all gone') {
      const again = cluster.commands.start();
      terminal.problem(
        `the last node is gone; the data stays in ${cluster.data}: start again with: ${again}`,
        'NODE_FAILED',
      );
      return 1;
    }
  }
  await stop(cluster, terminal);
  return 0;
}

interface Beginning {
  /** The wanted number of nodes. */
  readonly nodes: number | undefined;
  readonly started: (outcome: string) => void;
  /** True if the autoscaler chooses the size after the start. */
  readonly isScaled: boolean;
}

/** Waits until the cluster is ready and has the wanted number of nodes. Returns its members. */
async function begin(
  cluster: LocalCluster,
  { nodes = cluster.nodes.length, started }: Beginning,
  terminal: Terminal,
): Promise<readonly MemberStatus[]> {
  const members = await cluster.waitReady();
  started(`${cluster.nodes.length} ${cluster.nodes.length === 1 ? 'node' : 'nodes'} started`);
  if (nodes === cluster.nodes.length) return members;
  while (cluster.nodes.length < nodes) {
    const joined = terminal.step('a new node joins');
    const { name } = await cluster.join();
    joined(`${name} has joined, and takes over its part of the data`);
  }
  const leaving = cluster.nodes.slice(nodes);
  if (leaving.length > 0) {
    const names = leaving.map(({ name }) => name).join(', ');
    const left = terminal.step(`giving the data of ${names} to the others`);
    await Promise.all(leaving.map(({ number }) => cluster.leave(number)));
    left(`left the cluster: ${names}`);
  }
  return cluster.waitReady();
}

function announce(cluster: LocalCluster, members: readonly MemberStatus[], terminal: Terminal): void {
  terminal.line('');
  const pids = new Map(cluster.nodes.map(({ name, runningPid }) => [name, runningPid]));
  for (const line of formatMembers(members, pids)) terminal.line(line);
  terminal.line('');
  const redis = cluster.nodes.flatMap(({ redisAddress }) =>
    redisAddress === undefined ? [] : `redis://${redisAddress}`,
  );
  if (redis.length > 0) terminal.line(`Redis clients can use any of ${redis.join(' ')}`);
  terminal.line(`data in ${cluster.data}, Ctrl-C stops the cluster`);
  terminal.line(`dashboard     http://${cluster.nodes[0]?.address}/ui`);
  terminal.line(`cluster ready http://${cluster.nodes[0]?.address}`);
}

/** The members as a table. @param pids the processes that run them, by name; without it that column is left out */
export function formatMembers(
  members: readonly MemberStatus[],
  pids?: ReadonlyMap<string, number | undefined>,
): string[] {
  const hasCentres = members.some(({ dataCentre }) => dataCentre !== undefined);
  const rows = members.map(({ name, address, dataCentre, state, share }) => [
    name,
    ...(hasCentres ? [dataCentre ?? '-'] : []),
    address,
    ...(pids === undefined ? [] : [String(pids.get(name) ?? '-')]),
    state,
    `${(share * 100).toFixed(1)} %`,
  ]);
  const heading = [
    'node',
    ...(hasCentres ? ['data centre'] : []),
    'address',
    ...(pids === undefined ? [] : ['process']),
    'state',
    'share of the ring',
  ];
  return alignTable([heading, ...rows]);
}

async function stop(cluster: LocalCluster, terminal: Terminal): Promise<void> {
  const asked = cluster.nodes.filter(({ running }) => running);
  for (const { name, address, running, runningPid } of cluster.nodes) {
    if (running || runningPid === undefined) continue;
    terminal.line(`${name} keeps running at ${address}, because it was started separately: process ${runningPid}`);
  }
  terminal.line('stopping the nodes');
  await cluster.stop();
  for (const node of asked) {
    const exit = await node.exited;
    if (exit.how === 'signal') terminal.problem(`${node.name} did not stop cleanly: it ${describeExit(exit)}`);
  }
  terminal.line(`stopped; the data stays in ${cluster.data}`);
}
