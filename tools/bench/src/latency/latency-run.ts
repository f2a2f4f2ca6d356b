/** Takes three nodes of one system through the conditions of the suite `latency`. */
import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LocalCluster } from '@kv/local-cluster';
import { nodeProgram } from '../cluster/servers/checkout.ts';
import { withServers } from '../cluster/servers/with-servers.ts';
import { withFolder } from '../measurement/directory.ts';
import { createSlowDisk, delayReads, readDelayMs } from '../measurement/slow-disk.ts';
import { LoadClient } from './load-client.ts';
import type { LoadOutcome } from './steady-load.ts';
import type { SystemName } from './store.ts';

/** All systems meet these, with data that fits into memory. */
export const sharedConditions = ['healthy', 'pauses'] as const;
/** Only our store meets these, with more data than its memory budget. */
export const coldConditions = ['cold', 'slow-disk'] as const;
export const conditionNames: readonly Condition[] = [...sharedConditions, ...coldConditions];
export type Condition = (typeof sharedConditions)[number] | (typeof coldConditions)[number];

export const pauseMs = 100;
export const slowReadMs = 60;
export const coldBudgetMib = 64;

export interface RunRequest {
  readonly system: SystemName;
  /** The checkout whose nodes and client run. Default: this one. */
  readonly checkout: string | undefined;
  readonly conditions: readonly Condition[];
  readonly documents: number;
  readonly perSecond: number;
  /** The length of each condition. */
  readonly seconds: number;
  readonly data: string;
  readonly signal: AbortSignal;
}

export interface Measured extends LoadOutcome {
  /** The share of the time in which the machine's CPUs were busy or waited for the disk. */
  readonly cpuBusy: number;
}

export interface RunListener {
  say(what: string): void;
  measured(condition: Condition, outcome: Measured): void;
  /** The run continues with the next condition. */
  failed(condition: Condition, error: unknown): void;
}

type Events = Partial<Record<Condition, () => Promise<unknown>>>;

/** The load runs for this share of a condition's length before the first condition. */
const warmUpShare = 0.4;

export function runInMemory(request: RunRequest, listener: RunListener): Promise<void> {
  const { system, checkout, seconds, data, signal } = request;
  const engine = system === 'etcd' || system === 'valkey' ? system : 'ours';
  return withServers(engine, { data, program: checkout && nodeProgram(checkout), signal }, ({ addresses, pids }) =>
    measureEvents(request, listener, addresses, {
      healthy: () => wait(seconds, signal),
      pauses: () => pauseInTurn(pids, seconds, signal),
    }),
  );
}

export function runCold(request: RunRequest, listener: RunListener): Promise<void> {
  const { checkout, seconds, signal } = request;
  return withFolder(request.data, async (folder) => {
    const [usualDisk, thirdDisk] = [createSlowDisk(folder), createSlowDisk(folder, 'third')];
    for (const disk of [usualDisk, thirdDisk]) delayReads(disk, readDelayMs);
    await using cluster = await LocalCluster.start({
      nodes: 3,
      port: 'free',
      data: join(folder, 'data'),
      environment: { KV_MEMORY_BUDGET: String(coldBudgetMib) },
      launch: ({ number }) => ({ environment: (number === 3 ? thirdDisk : usualDisk).environment }),
      signal,
      ...(checkout !== undefined && { program: nodeProgram(checkout) }),
    });
    await cluster.waitReady();
    const addresses = cluster.nodes.map(({ address }) => address);
    await measureEvents(request, listener, addresses, {
      cold: () => wait(seconds, signal),
      async 'slow-disk'() {
        delayReads(thirdDisk, slowReadMs);
        await wait(seconds, signal);
        delayReads(thirdDisk, readDelayMs);
      },
    });
  });
}

async function measureEvents(
  { system, checkout, conditions, documents, perSecond, seconds, signal }: RunRequest,
  listener: RunListener,
  addresses: readonly string[],
  events: Events,
): Promise<void> {
  listener.say(`writing ${documents} documents`);
  await using client = new LoadClient({ system, addresses, checkout, documents, perSecond }, signal);
  await client.loaded();
  listener.say('warming up');
  await client.during(() => wait(warmUpShare * seconds, signal));
  for (const condition of conditionNames) {
    const event = events[condition];
    if (event === undefined || !conditions.includes(condition)) continue;
    listener.say(condition);
    try {
      const [startMs, idleBefore] = [performance.now(), idleMs()];
      const outcome = await client.during(event);
      listener.measured(condition, {
        ...outcome,
        cpuBusy: 1 - (idleMs() - idleBefore) / (performance.now() - startMs),
      });
    } catch (error) {
      signal.throwIfAborted();
      listener.failed(condition, error);
    }
  }
}

/** The mean of all CPUs, since the machine started. */
function idleMs(): number {
  const all = cpus();
  return all.reduce((sum, { times }) => sum + times.idle, 0) / all.length;
}

/** Stops one process for {@link pauseMs} of each second. Each has an equal part of the time, so a leader has one too. */
async function pauseInTurn(pids: readonly number[], seconds: number, signal: AbortSignal): Promise<void> {
  for (const pid of pids) {
    for (let second = 0; second < seconds / pids.length; second++) {
      process.kill(pid, 'SIGSTOP');
      await wait(pauseMs / 1000, signal).finally(() => process.kill(pid, 'SIGCONT'));
      await wait(1 - pauseMs / 1000, signal);
    }
  }
}

function wait(seconds: number, signal: AbortSignal): Promise<void> {
  return delay(seconds * 1000, undefined, { signal });
}
