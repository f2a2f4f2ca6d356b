/** Takes a new cluster through the events of the suite `routine`, with a core for each thread. */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LocalCluster } from '@kv/local-cluster';
import { commandProgram, nodeProgram } from '../cluster/servers/checkout.ts';
import { runProgram } from '../command/command-run.ts';
import { unbundledCommand } from '../command/command-suite.ts';
import { untilQuiet } from '../elastic/quiet.ts';
import { LoadClient } from '../latency/load-client.ts';
import type { LoadOutcome } from '../latency/steady-load.ts';
import { type CoreUse, OwnCores } from '../measurement/own-cores.ts';
import { type EventName, events, type Stage } from './routine-events.ts';

export const memoryBudgetMib = 32;

export interface RoundRequest extends Pick<Stage, 'calmSeconds' | 'awaySeconds' | 'slowdown' | 'signal'> {
  /** The checkout whose nodes, client and command run. Default: this one. */
  readonly checkout: string | undefined;
  readonly events: readonly EventName[];
  readonly documents: number;
  readonly perSecond: number;
  /** Waits for no compactions. */
  readonly quick: boolean;
  readonly say: (what: string) => void;
}

/** Times are those of the slow clock. */
export interface Measured extends CoreUse, Pick<LoadOutcome, 'failed'> {
  readonly event: EventName;
  readonly seconds: number;
  /** The p99 covers gets and puts together. */
  readonly p99Ms: number;
}

/** The load runs for so long before an event begins. */
const leadSeconds = 1;
/** V8 compiles the code of an event in its first second, so the calls of that second do not count. */
const compilingSeconds = 1;

/** Yields each event when it has been measured. @param folder an empty one, which the caller removes */
export async function* runRound(request: RoundRequest, folder: string): AsyncGenerator<Measured> {
  const { checkout, documents, perSecond, slowdown, say } = request;
  using stack = new DisposableStack();
  // After a failure, no wait may keep the process alive.
  const signal = AbortSignal.any([request.signal, stack.adopt(new AbortController(), (one) => one.abort()).signal]);
  const cores = new OwnCores(folder, slowdown);
  await using cluster = await LocalCluster.start({
    nodes: 3,
    port: 'free',
    data: join(cores.diskFolder, 'cluster'),
    environment: { ...cores.nodeEnvironment, KV_MEMORY_BUDGET: String(memoryBudgetMib) },
    signal,
    ...(checkout !== undefined && { program: nodeProgram(checkout) }),
  });
  await cluster.waitReady();
  const addresses = cluster.nodes.map(({ address }) => address);
  const env = { ...process.env, ...cores.environment, KV_URL: `kv://${addresses.join(',')}` };
  const uncountedSeconds = leadSeconds + compilingSeconds;
  const job = { system: 'ours', addresses, checkout, documents, perSecond, uncountedSeconds } as const;
  say(`writing ${documents} documents`);
  await using client = new LoadClient(job, signal, env);
  await client.loaded();
  const command = checkout === undefined ? unbundledCommand : commandProgram(checkout);
  const stage: Stage = {
    ...request,
    cluster,
    folder,
    signal,
    wait: (seconds) => delay(seconds * slowdown * 1000, undefined, { signal }),
    load: (seconds) => client.during(() => delay(seconds * 1000, undefined, { signal })),
    kv: (...args) => runProgram({ name: `kv ${args[0]}`, args: [command, ...args] }, env, signal),
  };
  for (const event of request.events) {
    say(`preparing ${event}`);
    // No event may inherit the background work of the one before.
    if (!request.quick) await untilQuiet(cluster.nodes, signal);
    await events[event].prepare?.(stage);
    say(event);
    yield await cores.during(() => measure(event, stage, client, cores));
  }
}

async function measure(event: EventName, stage: Stage, client: LoadClient, cores: OwnCores): Promise<Measured> {
  const { promise: timed, resolve } = Promise.withResolvers<CoreUse & { seconds: number }>();
  const { both, failed } = await client.during(async () => {
    await stage.wait(leadSeconds);
    resolve(await cores.time(() => events[event].run(stage)));
  });
  return { event, ...(await timed), p99Ms: both.percentilesUs[99] / 1000, failed };
}
