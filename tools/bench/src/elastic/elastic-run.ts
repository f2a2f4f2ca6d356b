/** Loads a cluster once, and takes a copy of it through the events in each round. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { slowClockIn } from '../measurement/slow-clock.ts';
import { ownHierarchy } from '../measurement/slow-servers.ts';
import { forkProgram } from '../run/run-child.ts';
import {
  type Durations,
  type Failure,
  type JoinAndLeave,
  measureCapacity,
  runFailure,
  runJoinAndLeave,
  runSteady,
  type Saturation,
} from './elastic-events.ts';
import type { Measured } from './test-bed.ts';
import { type BedRequest, type Checks, check, withTestBed } from './under-load.ts';

export const eventNames = ['none', 'failure', 'join', 'idle-join', 'double'] as const;
export type EventName = (typeof eventNames)[number];

export const memoryBudgetMib = 64;

export interface RoundRequest extends BedRequest {
  /** The steady load. Default: a quarter of the capacity. */
  readonly perSecond: number | undefined;
  /** The factor by which the clocks of saturated nodes run slower. */
  readonly slowdown: number;
  /** Each event in real time includes `none`. */
  readonly events: readonly EventName[];
  readonly durations: Durations;
}

export interface RealTime extends Checks {
  readonly perSecond: number;
  readonly steady: Measured;
  readonly failure: Failure | undefined;
  readonly join: JoinAndLeave | undefined;
  readonly idleJoin: JoinAndLeave | undefined;
}

export interface Round {
  readonly realTime: RealTime | undefined;
  readonly slowdown: number;
  readonly saturation: (Saturation & Checks) | undefined;
}

/** Leaves a stopped cluster in `data`, in which every key has its first write. */
export async function loadCluster(request: RoundRequest, data: string): Promise<void> {
  await withTestBed(request, data, async (bed) => {
    request.say(`writing ${request.values} values`);
    await bed.load.fill();
    await bed.settle();
  });
}

/** @param loaded the folder that {@link loadCluster} has filled, which stays as it is */
export async function runRound(request: RoundRequest, loaded: string, folder: string): Promise<Round> {
  const { events, slowdown } = request;
  const copy = (name: string): string => {
    cpSync(loaded, join(folder, name), { recursive: true });
    return join(folder, name);
  };
  return {
    realTime: events.some((event) => event !== 'double') ? await inRealTime(request, copy('real-time')) : undefined,
    slowdown,
    saturation: events.includes('double') ? await inSlowTime(request, copy('slow-time'), folder) : undefined,
  };
}

function inRealTime(request: RoundRequest, data: string): Promise<RealTime> {
  const { events, durations } = request;
  return withTestBed(request, data, async (bed) => {
    await bed.load.assumeFilled();
    const capacity = await measureCapacity(bed, durations);
    const { perSecond = Math.ceil(capacity / 4) } = request;
    return {
      perSecond,
      steady: await runSteady(bed, perSecond, durations),
      failure: events.includes('failure') ? await runFailure(bed, durations) : undefined,
      join: events.includes('join') ? await runJoinAndLeave(bed, perSecond) : undefined,
      idleJoin: events.includes('idle-join') ? await runJoinAndLeave(bed, 0) : undefined,
      ...(await check(bed, request)),
    };
  });
}

async function inSlowTime(request: RoundRequest, data: string, folder: string): Promise<Round['saturation']> {
  const job = JSON.stringify({ ...request, hierarchy: ownHierarchy(), data });
  const env = { ...process.env, ...slowClockIn(folder) };
  const child = forkProgram(new URL('saturation-process', import.meta.url), [job], { env, signal: request.signal });
  let result: Round['saturation'];
  child.on('message', (said: string | typeof result) =>
    typeof said === 'string' ? request.say(said) : (result = said),
  );
  // An abort is an error at once, but the child still has to stop its nodes and remove their cgroups.
  await new Promise((closed) => child.on('error', () => undefined).on('close', closed));
  if (result === undefined) throw new Error('the saturated nodes could not be measured');
  return result;
}
