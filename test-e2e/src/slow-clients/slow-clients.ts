/**
 * How long a client waits for its answers at a node that has a crowd of slow clients, and at another node of the same cluster that has
 * none. It asks them by turns, so that whatever else the machine does delays both.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { useOf } from '../fuzz/process-memory.ts';
import { startCluster } from '../running-cluster.ts';
import { largeBytes, largeKey, SlowCrowd } from './slow-crowd.ts';

export interface SlowClientsOptions {
  readonly connections: number;
  readonly forMs: number;
  /** What share of the requests is looked at: those that took longest are left out. */
  readonly share: number;
}

export interface SlowClientsReport {
  readonly requests: number;
  /** That share of the requests took at most so long at the node before the crowd came. */
  readonly beforeMs: number;
  /** Beside the crowd. */
  readonly crowdedMs: number;
  /** At the other node meanwhile. */
  readonly calmMs: number;
  /** Connections of the crowd that the node ended. */
  readonly ended: number;
  /** Memory that the process has more because of the crowd. */
  readonly growthBytes: number;
}

/** Below that nobody notices, and a single pause of a process counts as much as the crowd. */
const unnoticedMs = 20;
/** What requests may hold (`--request-budget`), and 64 KiB for each of a thousand connections. */
export const mostGrowthBytes: number = 128 * 1024 * 1024;

export async function runSlowClients({ connections, forMs, share }: SlowClientsOptions): Promise<SlowClientsReport> {
  await using running = await startCluster();
  const { pid, address } = running.cluster.node(1);
  const nodes = [running.url(1), running.url(2)];
  await ask(`${running.url(1)}${keys}/${largeKey}`, Buffer.alloc(largeBytes));
  // Processes that have just started are slow by themselves.
  await measure(nodes, forMs / 4);
  const [before = []] = await measure(nodes, forMs / 4);
  const bytesBefore = residentBytes(pid);
  using crowd = await SlowCrowd.gather(Number(address.split(':').at(-1)), connections);
  await settled(running.url(1));
  const [crowded = [], calm = []] = await measure(nodes, forMs);
  return {
    requests: crowded.length + calm.length,
    beforeMs: slowestOf(before, share),
    crowdedMs: slowestOf(crowded, share),
    calmMs: slowestOf(calm, share),
    ended: crowd.replaced,
    growthBytes: residentBytes(pid) - bytesBefore,
  };
}

/** Why the run is not good enough; empty when it is. */
export function shortcomings({ crowdedMs, calmMs, growthBytes }: SlowClientsReport): string[] {
  const found: string[] = [];
  if (crowdedMs > Math.max(2 * calmMs, unnoticedMs)) {
    found.push(
      `requests took up to ${crowdedMs.toFixed(1)} ms beside the crowd, and ${calmMs.toFixed(1)} ms elsewhere`,
    );
  }
  if (growthBytes > mostGrowthBytes) found.push(`the crowd costs the node ${Math.round(growthBytes / 2 ** 20)} MiB`);
  return found;
}

const keys = '/v1/keyspaces/default/keys';

/** Waits until the node has done for the crowd what it can: what it holds for requests does not change any more. */
async function settled(node: string): Promise<void> {
  const held = async (): Promise<unknown> => {
    const status = (await (await fetch(`${node}/v1/cluster/status`)).json()) as { readonly requestBytes: number };
    return status.requestBytes;
  };
  let before: unknown;
  for (let now = await held(); now !== before; now = await held()) {
    before = now;
    await delay(300);
  }
}

/** Milliseconds of each request, by node. One that fails ends the run. */
async function measure(nodes: readonly string[], forMs: number): Promise<number[][]> {
  const times = nodes.map((): number[] => []);
  const end = performance.now() + forMs;
  for (let number = 0; performance.now() < end; number += 1) {
    for (const [at, node] of nodes.entries()) {
      for (const body of ['value', undefined]) {
        const begun = performance.now();
        await ask(`${node}${keys}/honest-${number}`, body);
        times[at]?.push(performance.now() - begun);
      }
    }
    await delay(2);
  }
  return times;
}

/** Writes the body, or reads what was written. */
async function ask(url: string, body?: string | Buffer): Promise<void> {
  const response = await fetch(url, body === undefined ? {} : { method: 'PUT', body });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status}: ${text}`);
}

function slowestOf(times: readonly number[], share: number): number {
  const sorted = [...times].sort((a, b) => a - b);
  return sorted[Math.floor(share * sorted.length)] ?? 0;
}

function residentBytes(pid: number): number {
  return useOf(pid)?.residentBytes ?? 0;
}
