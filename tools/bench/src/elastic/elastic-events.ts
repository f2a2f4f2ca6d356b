/** The events of the suite `elastic`. Each begins with three settled nodes, and all but the saturation end with three. */
import type { LocalNode } from '@kv/local-cluster';
import type { SlowServers } from '../measurement/slow-servers.ts';
import { type MovedCopies, PlanWatch } from './plan-watch.ts';
import { type Measured, pollMs, type TestBed } from './test-bed.ts';

/** In seconds. */
export interface Durations {
  readonly warmUp: number;
  /** The steady load without an event lasts this long. */
  readonly phase: number;
  /** Each measurement of a peak throughput lasts this long. */
  readonly peak: number;
  readonly away: number;
  readonly window: number;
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

export interface Saturation {
  readonly dead: Measured;
  readonly before: Measured;
  readonly doubling: Measured;
  readonly after: Measured;
}

/** So many callers saturate six nodes. */
const callers = 256;

async function saturate(bed: TestBed, name: string, seconds: number): Promise<Measured> {
  await bed.stopLoad();
  bed.load.startCallers(callers);
  return bed.measure(name, () => bed.wait(seconds));
}

/** Warms the nodes up, and returns the successes a second that this machine can bear. */
export async function measureCapacity(bed: TestBed, { warmUp, peak }: Durations): Promise<number> {
  await saturate(bed, 'warming up', warmUp);
  const { done, seconds } = await bed.measure('capacity', () => bed.wait(peak));
  await bed.settle();
  return done / seconds;
}

/** Leaves the load running. */
export function runSteady(bed: TestBed, perSecond: number, { phase }: Durations): Promise<Measured> {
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
    await bed.until(node, ({ caughtUp }) => caughtUp);
  });
  return { dead, catchingUp };
}

/** @param perSecond 0 for idle nodes */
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
  bed.load.start(perSecond);
  const joining = await move('a fourth node joins', async () => {
    await cluster.join();
    await plan.until(4);
  });
  const leaving = await move('it leaves', () => Promise.all([cluster.leave(4), plan.until(3)]));
  return { joining, leaving };
}

/** Only the measured phases run in slow time. */
export async function runSaturation(bed: TestBed, servers: SlowServers, durations: Durations): Promise<Saturation> {
  const { cluster } = bed;
  const { warmUp, peak } = durations;
  const pids = (): number[] => bed.running.map(({ pid }) => pid);
  const measurePeak = (name: string): Promise<Measured> => bed.measure(name, () => bed.wait(peak));
  await saturate(bed, 'warming up', warmUp);
  const node = cluster.node(3);
  node.kill('SIGKILL');
  await measurePeak('the others notice a dead node');
  const dead = await servers.during(pids, () => measurePeak('one of three saturated nodes is dead'));
  await node.start();
  await bed.settle();
  await saturate(bed, 'warming up', warmUp);
  using plan = new PlanWatch(cluster.node(1).address, bed.signal, pollMs);
  return await servers.during(pids, async () => {
    const before = await measurePeak('three saturated nodes');
    const doubling = await bed.measure('three more join', async () => {
      while (cluster.nodes.length < 6) await cluster.join();
      await plan.until(6);
    });
    return { dead, before, doubling, after: await measurePeak('six saturated nodes') };
  });
}

/** Since these nodes started. */
async function copiesTakenBy(bed: TestBed, nodes: readonly LocalNode[]): Promise<number> {
  const statuses = await Promise.all(nodes.map((node) => bed.until(node, () => true)));
  return statuses.reduce((sum, { counters }) => sum + counters.copiesTaken, 0);
}
