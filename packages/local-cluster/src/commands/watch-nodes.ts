/**
 * Watches the nodes of a running cluster. Reports which node has died and how to restart it, which has returned, and
 * which has joined or left, also through another process.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import type { LocalNode } from '../cluster/local-node.ts';
import { describeExit } from '../cluster/node-process.ts';
import type { Terminal } from './terminal.ts';

/** The polling interval. The exit of our own child is noticed at once. */
const lookEveryMs = 500;

/** The process id of each node at the last poll; undefined if it was not running. */
type Known = Map<LocalNode, number | undefined>;

/** Settles when no process runs any node, or when the signal ends the watch. */
export async function watchNodes(
  cluster: LocalCluster,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<'all gone' | 'stopped'> {
  const own = cluster.nodes.filter(({ isOurs }) => isOurs);
  const known: Known = new Map(own.map((node) => [node, node.pid]));
  let awake = new AbortController();
  for (const node of own) void node.exited.then(() => awake.abort());
  signal.addEventListener('abort', () => awake.abort());
  while (!signal.aborted) {
    awake = new AbortController();
    await look(cluster, known, terminal);
    if (running(known) === 0) return 'all gone';
    await cluster.forgetRemoved();
    await delay(lookEveryMs, undefined, { signal: awake.signal }).catch(() => undefined);
  }
  return 'stopped';
}

/** Updates `known`, and reports each change. */
async function look(cluster: LocalCluster, known: Known, terminal: Terminal): Promise<void> {
  cluster.follow();
  const { nodes, commands } = cluster;
  const found = new Map(nodes.map((node) => [node, node.runningPid]));
  const anyRuns = [...found.values()].some((pid) => pid !== undefined);
  const count = (): string => `${running(known)} of ${nodes.length}`;
  for (const [node, pid] of known) {
    if (!nodes.includes(node)) {
      known.delete(node);
      terminal.line(`${node.name} has left the cluster; ${count()} run`);
    } else if (pid !== undefined && pid !== found.get(node)) {
      known.set(node, undefined);
      const exit = await node.exitOf(pid);
      const end = exit === undefined ? 'ended' : describeExit(exit);
      terminal.problem(`${node.name} (process ${pid}) ${end}; ${count()} still run`);
      if (anyRuns) terminal.line(`start it again with: ${commands.node(node.number)}`);
    }
  }
  for (const [node, pid] of found) {
    if (pid === undefined || known.get(node) !== undefined) continue;
    const what = known.has(node) ? 'is back' : 'has joined';
    known.set(node, pid);
    terminal.line(`${node.name} ${what} (process ${pid}); ${count()} run`);
  }
}

function running(known: Known): number {
  return [...known.values()].filter((pid) => pid !== undefined).length;
}
