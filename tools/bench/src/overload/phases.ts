/** The phases that one system goes through with one workload, and their figures. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../measurement/median.ts';
import { sumProcessorTimeUs } from '../measurement/process-io.ts';
import type { Clients } from './clients.ts';
import type { Outcome, RateStage, Stage } from './outcome.ts';

export interface Effort {
  readonly rounds: number;
  readonly warmUpSeconds: number;
  /** The length of each phase that is no overload. */
  readonly stepSeconds: number;
  readonly overloadSeconds: number;
  readonly recoverySeconds: number;
  /** The size of the crowd. */
  readonly callers: number;
  /** The timeout of each call at a fixed rate. */
  readonly timeoutMs: number;
}

export interface Phase {
  /** The calls that were begun. */
  readonly offeredPerSecond: number;
  readonly successesPerSecond: number;
  /** The share of the due calls that the client processes were too busy to begin. */
  readonly leftOutShare: number;
  readonly succeeded: number;
  readonly unknown: number;
  readonly failed: Readonly<Record<string, number>>;
  readonly p50Us: number | undefined;
  readonly p99Us: number | undefined;
}

export interface Overload extends Phase {
  /** `undefined` if the latency was not as before within the time that the bench waits. */
  readonly recoverySeconds: number | undefined;
  /** How many processors were busy while the overload lasted. Only Linux tells it. */
  readonly processors: { readonly nodes: number | undefined; readonly clients: number | undefined };
}

/** A machine's speed can change twofold within a minute. So a round is short, and its phases are compared only with each other. */
export interface Round {
  /** Successes per second of 32 and of 256 callers. The higher one is the capacity. */
  readonly rates: readonly number[];
  /** The same for the checkout that `--baseline` names. Empty without one. */
  readonly baselineRates: readonly number[];
  /** At half, once and twice the capacity. */
  readonly steps: readonly Phase[];
  readonly fourTimes: Overload;
  readonly crowd: Overload;
}

export interface Subject {
  readonly clients: Clients;
  /** The process ids of the nodes. */
  readonly pids: readonly number[];
  readonly effort: Effort;
  /** True for a client that does not limit its own calls. The bench then does. */
  readonly needsBound: boolean;
  readonly say: (phase: string) => void;
}

/** The numbers of callers with which the capacity is measured. */
export const capacityCallers = { few: 32, many: 256 } as const;

/** A high bound makes calls slow, so that more of them time out. It must raise the rate by this factor. */
const clearGain = 1.2;
/** Each wake of the load generator interrupts a node on the same machine, so in an overload it wakes less often. */
const overloadTickMs = 10;
const windowSeconds = 0.5;
/** The latency is as before when so many windows in a row are calm. */
const calmWindows = 3;

export async function measureRounds(subject: Subject, baseline?: Subject): Promise<Round[]> {
  const { rounds, warmUpSeconds } = subject.effort;
  if (baseline !== undefined) await rateOf(baseline, 64, warmUpSeconds);
  await rateOf(subject, 64, warmUpSeconds);
  const measured: Round[] = [];
  while (measured.length < rounds) measured.push(await measureRound(subject, baseline));
  return measured;
}

async function measureRound(subject: Subject, baseline: Subject | undefined): Promise<Round> {
  const { clients, effort, say } = subject;
  await untilIdle(subject);
  const rates = await measureRates(subject);
  const [ofFew = 0, ofMany = 0] = rates;
  const bestCallers = ofMany > clearGain * ofFew ? capacityCallers.many : capacityCallers.few;
  const run = (stages: readonly Stage[]): Promise<Outcome[]> =>
    clients.run(stages, subject.needsBound ? bestCallers : undefined);
  const atRate = (times: number, seconds: number): RateStage => ({
    perSecond: times * Math.max(...rates),
    seconds,
    timeoutMs: effort.timeoutMs,
    ...(times > 1 && { tickMs: overloadTickMs }),
  });
  const step = async (times: number): Promise<Phase[]> => {
    say(`${times} times the capacity`);
    return (await run([atRate(times, effort.stepSeconds)])).map(describe);
  };
  const before = await step(0.5);

  const recovery = Array.from({ length: effort.recoverySeconds / windowSeconds }, () => atRate(0.5, windowSeconds));
  const overload = async (stage: Stage): Promise<Overload> => {
    const nodes = watchProcessors(subject.pids, stage.seconds);
    const ofClients = watchProcessors(clients.pids, stage.seconds);
    // The overload of a crowd ends with its last call. That of a rate ends on schedule, and may leave a backlog.
    const [outcome, ...windows] =
      'callers' in stage ? [...(await run([stage])), ...(await run(recovery))] : await run([stage, ...recovery]);
    if (outcome === undefined) throw new Error('the clients reported no outcome');
    return {
      ...describe(outcome),
      recoverySeconds: findRecovery(windows.map(describe), before[0]?.p50Us ?? 0),
      processors: { nodes: nodes(), clients: ofClients() },
    };
  };
  say('4 times the capacity');
  const fourTimes = await overload(atRate(4, effort.overloadSeconds));
  await untilIdle(subject);
  const baselineRates = baseline === undefined ? [] : await measureRates(baseline);
  say(`${effort.callers} callers`);
  const crowd = await overload({ callers: effort.callers, seconds: effort.overloadSeconds });
  return { rates, baselineRates, steps: [...before, ...(await step(1)), ...(await step(2))], fourTimes, crowd };
}

/**
 * Nodes may flush their memtables when a load ends. Waiting for that gives the phases that are compared the same start.
 * Resolves once the nodes have used less than a fifth of a processor for 1.5 s, or after 15 s.
 */
async function untilIdle({ pids }: Subject): Promise<void> {
  for (let tries = 0; tries < 10; tries++) {
    const processors = watchProcessors(pids, 1.5);
    await sleep(1500);
    if ((processors() ?? 0) < 0.2) return;
  }
}

/** Leaves the nodes idle. */
async function measureRates(subject: Subject): Promise<number[]> {
  const { stepSeconds, overloadSeconds } = subject.effort;
  // The 256 callers run as long as an overload, so that both are equally likely to meet a flush of the memtable.
  const { few, many } = capacityCallers;
  const rates = [await rateOf(subject, few, stepSeconds), await rateOf(subject, many, overloadSeconds)];
  if (Math.max(...rates) === 0) throw new Error('no call succeeded, even without overload');
  await untilIdle(subject);
  return rates;
}

async function rateOf({ clients, effort, say }: Subject, callers: number, seconds: number): Promise<number> {
  say(`${callers} callers`);
  const [outcome] = await clients.run([{ callers: Math.min(callers, effort.callers), seconds }]);
  return outcome === undefined ? 0 : describe(outcome).successesPerSecond;
}

/** Returns the seconds until the calm windows begin. In a calm window nine of ten calls succeed, with at most twice the median of before. */
export function findRecovery(windows: readonly Phase[], p50BeforeUs: number): number | undefined {
  // A flush during the earlier step can raise its median fiftyfold, and then every window would count as calm.
  const afterUs = median(windows.map(({ p50Us = Infinity }) => p50Us)) ?? Infinity;
  const usualUs = Math.min(p50BeforeUs, 2 * afterUs);
  const isCalm = ({ succeeded, offeredPerSecond, leftOutShare, p50Us = Infinity }: Phase): boolean =>
    (1 - leftOutShare) * succeeded >= 0.9 * offeredPerSecond * windowSeconds && p50Us <= 2 * usualUs;
  const first = windows.findIndex((_, at) => windows.slice(at, at + calmWindows).filter(isCalm).length === calmWindows);
  return first < 0 ? undefined : first * windowSeconds;
}

function describe({ seconds, begun, leftOut, succeeded, succeededInTime, unknown, failed, latency }: Outcome): Phase {
  const us = (share: number): number | undefined => {
    const ns = latency.percentileNs(share);
    return ns && ns / 1000;
  };
  return {
    offeredPerSecond: begun / seconds,
    successesPerSecond: succeededInTime / seconds,
    leftOutShare: leftOut && leftOut / (begun + leftOut),
    succeeded,
    unknown,
    failed,
    p50Us: us(0.5),
    p99Us: us(0.99),
  };
}

/** After `seconds`, the returned function tells how many processors the processes kept busy in this time. */
function watchProcessors(pids: readonly number[], seconds: number): () => number | undefined {
  const before = sumProcessorTimeUs(pids);
  let after: number | undefined;
  setTimeout(() => (after = sumProcessorTimeUs(pids)), 1000 * seconds).unref();
  return () => (before === undefined || after === undefined ? undefined : (after - before) / 1e6 / seconds);
}
