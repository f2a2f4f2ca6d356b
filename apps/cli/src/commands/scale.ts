/** `kv scale`: starts and stops servers as the cluster's autoscaler wants, until it is stopped. */
import { setTimeout as pause } from 'node:timers/promises';
import { findEndpoint } from '../admin/endpoint.ts';
import { defaultFolder } from '../certificates/cluster-description.ts';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import type { Invocation } from '../command-line/command.ts';
import { PodProvider } from '../kubernetes/scale-pods.ts';
import { accountOfPod, StatefulSet } from '../kubernetes/stateful-set.ts';
import { CommandProvider } from '../scaling/command-provider.ts';
import { followCluster, type Provider } from '../scaling/follow-cluster.ts';
import { ServerList } from '../scaling/server-list.ts';
import { CommandError, usageError } from '../terminal/command-error.ts';
import { printable } from '../terminal/printable.ts';
import { say } from '../terminal/say.ts';
import { readDuration } from '../terminal/units.ts';
import { untilStopped } from '../terminal/until-stopped.ts';

interface Options {
  readonly ca?: string;
  readonly start?: string;
  readonly stop?: string;
  readonly timeout: string;
}

const kubernetesPollMs = 10_000;
const commandPollMs = 2000;

const report = (message: string): void => say(printable(message));

export async function run({ options, args, usage }: Invocation<Options>): Promise<string> {
  const { ca, start, stop } = options;
  const names = args.flatMap((arg) => /^statefulset\/([a-z0-9][a-z0-9-]*)$/.exec(arg)?.[1] ?? []);
  if (names.length > 0 && names.length === args.length && start === undefined && stop === undefined) {
    const sets = [...new Set(names)].map((name) => new StatefulSet(name, accountOfPod(process.env)));
    const provider = new PodProvider(sets, report, { timeoutMs: readTimeout(options) });
    return untilStopped((stopped) => follow(provider, ca, kubernetesPollMs, stopped));
  }
  if (args.length > 0 || !start || !stop)
    throw usageError(`--start and --stop must name the commands that start and stop a server: write ${usage}`);
  const timeoutMs = readTimeout(options);
  const folder = ClusterFolder.open(ca ?? defaultFolder);
  folder.checkSigner();
  if (folder.perMachine > 1) {
    throw new CommandError('kv scale starts one node on each server, but this cluster has several', 'NOT_SUPPORTED');
  }
  await using servers = await ServerList.open(folder.path);
  return await untilStopped(async (stopped) => {
    await using provider = new CommandProvider({
      start,
      stop,
      timeoutMs,
      folder: folder.path,
      servers,
      say: report,
      now: Date.now,
    });
    return await follow(provider, folder.path, commandPollMs, stopped);
  });
}

function readTimeout({ timeout }: Options): number {
  const timeoutMs = readDuration('timeout', timeout);
  if (timeoutMs < 1000) throw usageError('--timeout must be at least 1s');
  return timeoutMs;
}

async function follow(
  provider: Provider,
  ca: string | undefined,
  everyMs: number,
  stopped: AbortSignal,
): Promise<string> {
  const wait = (): Promise<void> => pause(everyMs, undefined, { signal: stopped }).catch(() => undefined);
  await followCluster(provider, () => findEndpoint(ca), { stopped, say: report, wait });
  return 'stopped';
}
