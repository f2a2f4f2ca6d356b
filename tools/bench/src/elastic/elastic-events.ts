/** The events of the suite `elastic`. Each begins with three settled nodes, and all but the doubling end with three. */
import type { LocalNode } from '@kv/local-cluster';
import type { Mix } from '../load/document-load.ts';
import { type MovedCopies, PlanWatch } from './plan-watch.ts';
import { type Measured, pollMs, type TestBed } from './test-bed.ts';

/** In seconds. */
export interface Durations {
  readonly warmUp: number;
  /** The gets run this long to measure their CPU time, and so do the puts. */
  readonly cost: number;
  /** The steady load without an event lasts this long, and so does each measurement of the peak throughput. */
  readonly phase: number;
  readonly away: number;
  readonly firstMinute: number;
  readonly window: number;
}

export interface Costs {
  readonly gets: Measured;
  readonly puts: Measured;
}

export interface Failure {
  readonly dead: Measured;
  readonly catchingUp: Measured;
}

export interface Move extends Measured, MovedCopies {
  /** Copies that nodes really began, by their own count. A copy that began anew counts twice. */
  readonly takenCopies: number;
}

export interface JoinAndLeave {
  readonly joining: Move;
  readonly leaving: Move;
}

export interface Doubling {
  readonly before: Measured;
  readonly firstMinute: Measured;
  /** Lasts no time if the join ended within the first minute. */
  readonly restOfJoin: Measured;
  readonly joinSeconds: number;
}

const costCallers = 64;
/** So many callers saturate three nodes. */
const saturatingCallers = 128;

async function measureCallers(
  bed: TestBed,
  name: string,
  callers: number,
  mix: Mix,
  seconds: number,
): Promise<Measured> {
  await bed.stopLoad();
  bed.load.startCallers(callers, mix);
  return bed.measure(name, () => bed.wait(seconds));
}

/** Without quotas, so that a few seconds hold several flushes and compactions. */
export async function measureCosts(bed: TestBed, { warmUp, cost }: Durations): Promise<Costs> {
  bed.setQuotas('off');
  await measureCallers(bed, 'warming up', costCallers, 'both', warmUp);
  await bed.settle();
  const gets = await measureCallers(bed, 'gets', costCallers, 'reads', cost);
  const puts = await measureCallers(bed, 'puts', costCallers, 'writes', cost);
  await bed.settle();
  return { gets, puts };
}

/** Returns the successes a second of a saturated cluster. */
export async function measureCapacity(bed: TestBed, { phase }: Durations): Promise<number> {
  bed.setQuotas('on');
  const { done, seconds } = await measureCallers(bed, 'capacity', saturatingCallers, 'both', phase);
  await bed.settle();
  return done / seconds;
}

/** Leaves the load running. */
export function runSteady(bed: TestBed, perSecond: number, { phase }: Durations): Promise<Measured> {
  bed.setQuotas('on');
  bed.load.start(perSecond);
  return bed.measure('no event', () => bed.wait(phase));
}

/** Needs a running load. */
export async function runFailure(bed: TestBed, { away }: Durations): Promise<Failure> {
  const node = bed.cluster.node(3);
  node.kill('SIGKILL');
  await node.exited;
  const dead = await bed.measure('a node is dead', () => bed.wait(away));
  const catchingUp = await bed.measure('it catches up', async () => {
    await node.start();
    bed.applyQuota(node);
    await bed.until(node, ({ caughtUp }) => caughtUp);
  });
  return { dead, catchingUp };
}

/** The node leaves without quotas, which saves minutes. @param perSecond 0 for idle nodes */
export async function runJoinAndLeave(bed: TestBed, perSecond: number): Promise<JoinAndLeave> {
  const { cluster } = bed;
  const firstNodes = cluster.nodes;
  using plan = new PlanWatch(cluster.node(1).address, bed.signal, pollMs);
  const move = async (name: string, event: () => Promise<unknown>): Promise<Move> => {
    const takenBefore = await copiesTakenBy(bed, firstNodes);
    const measured = await bed.measure(name, event);
    return { ...measured, ...plan.take(), takenCopies: (await copiesTakenBy(bed, cluster.nodes)) - takenBefore };
  };
  await bed.settle();
  bed.setQuotas('on');
  bed.load.start(perSecond);
  const joining = await move('a fourth node joins', async () => {
    bed.applyQuota(await cluster.join());
    await plan.until(4);
  });
  bed.setQuotas('off');
  const leaving = await move('it leaves', () => Promise.all([cluster.leave(4), plan.until(3)]));
  return { joining, leaving };
}

/** The suite `scale` measures what six nodes serve: here V8's compiler would take much of their small quotas for minutes. */
export async function runDoubling(bed: TestBed, durations: Durations): Promise<Doubling> {
  const { cluster } = bed;
  using plan = new PlanWatch(cluster.node(1).address, bed.signal, pollMs);
  await bed.settle();
  bed.setQuotas('on');
  const before = await measureCallers(bed, 'three saturated nodes', saturatingCallers, 'both', durations.phase);

  const startedAt = performance.now();
  const join = async (): Promise<number> => {
    while (cluster.nodes.length < 6) bed.applyQuota(await cluster.join());
    await plan.until(6);
    return performance.now();
  };
  const joined = join();
  // A failure of the join is reported after the first minute.
  joined.catch(() => undefined);
  const firstMinute = await bed.measure('three more join', () => bed.wait(durations.firstMinute));
  const restOfJoin = await bed.measure('three more join', () => joined);
  return { before, firstMinute, restOfJoin, joinSeconds: ((await joined) - startedAt) / 1000 };
}

/** Since these nodes started. */
async function copiesTakenBy(bed: TestBed, nodes: readonly LocalNode[]): Promise<number> {
  const statuses = await Promise.all(nodes.map((node) => bed.until(node, () => true)));
  return statuses.reduce((sum, { counters }) => sum + counters.copiesTaken, 0);
}
