/** Measures one stretch of work: its speed, and what it cost the servers. */
import { Histogram } from '../../measurement/histogram.ts';
import { sumFamilyTimeUs } from '../../measurement/process-io.ts';
import { countReads, type SlowDisk } from '../../measurement/slow-disk.ts';
import { runCallers } from '../../run/effort.ts';
import type { CallerWork, Work } from '../workloads/workload.ts';
import type { Cost, Speed } from './job.ts';

export interface MeasuredServers {
  readonly pids: readonly number[];
  readonly disks: readonly SlowDisk[];
}

/** @throws if no operation was done */
export async function measure(
  { pids, disks }: MeasuredServers,
  work: Work,
  callers: number,
  seconds: number,
): Promise<Speed & Cost> {
  const readsSoFar = (): number => disks.reduce((sum, disk) => sum + countReads(disk).reads, 0);
  await work.refill?.();
  const [cpuBefore, readsBefore] = [sumFamilyTimeUs(pids), readsSoFar()];
  const speed = await runWork(work, callers, seconds);
  const [cpu, reads] = [sumFamilyTimeUs(pids), readsSoFar()];
  const { operations } = speed;
  if (operations === 0) throw new Error(`no operation was done in ${speed.seconds.toFixed(1)} s`);
  return {
    ...speed,
    nodesCpuUs: cpu === undefined || cpuBefore === undefined ? undefined : (cpu - cpuBefore) / operations,
    diskReadsPerOperation: disks.length === 0 ? undefined : (reads - readsBefore) / operations,
  };
}

export function runWork(work: Work, callers: number, seconds: number): Promise<Speed> {
  return 'run' in work ? work.run(seconds) : runWithCallers(work, callers, seconds);
}

function runWithCallers(work: CallerWork, callers: number, forSeconds: number): Promise<Speed> {
  const appliedBefore = work.applied?.() ?? 0;
  const effort = { operations: Number.POSITIVE_INFINITY, seconds: forSeconds };
  return speedOf(async (latency) => {
    const done = await runCallers(callers, effort, latency, (_, caller) => work.operate(caller));
    return work.applied === undefined ? done : work.applied() - appliedBefore;
  });
}

/** @param run records the latency of each operation, and returns their number */
export async function speedOf(run: (latency: Histogram) => Promise<number>): Promise<Speed> {
  const cpuBefore = process.cpuUsage();
  const latency = new Histogram();
  const started = performance.now();
  const operations = await run(latency);
  const seconds = (performance.now() - started) / 1000;
  const { user, system } = process.cpuUsage(cpuBefore);
  const percentileUs = (share: number): number => (latency.percentileNs(share) ?? 0) / 1000;
  return {
    operations,
    seconds,
    opsPerSecond: operations / seconds,
    p50Us: percentileUs(0.5),
    p99Us: percentileUs(0.99),
    p999Us: percentileUs(0.999),
    clientCpuUs: (user + system) / operations,
  };
}
