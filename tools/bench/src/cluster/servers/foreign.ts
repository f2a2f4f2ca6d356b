/** Starts the nodes of a program that others made, and waits until they serve. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { endProcesses } from './end-processes.ts';
import { type Account, startProgram } from './programs.ts';
import type { ServerOptions, Servers } from './servers.ts';

export interface ForeignNode {
  /** `host:port` for clients. */
  readonly address: string;
  readonly argv: readonly string[];
}

export interface ForeignOptions extends ServerOptions {
  readonly account?: Account | undefined;
  /** The signal that ends a node. Default: SIGKILL. */
  readonly endSignal?: NodeJS.Signals;
}

const patienceMs = 60_000;

/** @param isReady asked again and again until it says yes; it throws nothing */
export async function startForeign(
  program: string,
  nodes: readonly ForeignNode[],
  isReady: () => Promise<boolean>,
  { folder, disk, signal, account, endSignal }: ForeignOptions,
): Promise<Servers> {
  const log = join(folder, 'output.log');
  const processes = nodes.map(({ argv }) => startProgram(program, argv, log, disk?.environment, account));
  const ended = Promise.race(processes.map((one) => once(one, 'exit'))).then(() => 'ended' as const);
  // It rejects if a process cannot be spawned, maybe before the loop waits for it.
  ended.catch(() => undefined);
  const deadline = performance.now() + patienceMs;
  await using onFailure = new AsyncDisposableStack();
  onFailure.defer(() => endProcesses(processes, endSignal));
  while (!(await isReady())) {
    const state = await Promise.race([ended, setTimeout(50, 'waiting' as const, { signal })]);
    if (state === 'ended' || performance.now() > deadline) {
      throw new Error(`${program} did not start; it said: ${readFileSync(log, 'utf8').slice(-1000)}`);
    }
  }
  onFailure.move();
  return {
    addresses: nodes.map(({ address }) => address),
    pids: processes.flatMap(({ pid }) => pid ?? []),
    stop: () => endProcesses(processes, endSignal),
  };
}
