/** All tests that run a suite of the bench. CI runs those of `cluster`, `latency` and `routine`, and the soak runs the others. */
// @module-tag thorough
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { canRun } from './cluster/installed.ts';
import { type CampaignListener, type CampaignRequest, runCampaign } from './cluster/run/campaign.ts';
import { findProgram } from './cluster/servers/programs.ts';
import { findWorkload } from './cluster/workloads/all-workloads.ts';
import { describeSizeResult } from './growth/growth-report.ts';
import { runGrowth, type SizeResult } from './growth/growth-run.ts';
import { runKeys } from './keys/keys-run.ts';
import { latencySuite } from './latency/latency-suite.ts';
import { withFolder } from './measurement/directory.ts';
import { hasSchedulerTimes } from './measurement/own-cores.ts';
import { Progress } from './progress.ts';
import { routineSuite } from './routine/routine-suite.ts';
import { runScale } from './scale/scale-run.ts';
import { runSpace } from './space/space-run.ts';
import type { EngineName as StorageEngine } from './storage/engines/bench-engine.ts';
import { runCampaign as runStorage } from './storage/run/campaign.ts';
import { findWorkload as findStorageWorkload } from './storage/workloads/all-workloads.ts';
import type { Context } from './suite.ts';
import { runSustained } from './sustained/sustained-run.ts';

const { signal } = new AbortController();
const say = (): void => undefined;
let data: string;

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'bench-test-'));
});

// Every run must remove its data, however it ends.
afterEach(() => {
  const left = readdirSync(data);
  rmSync(data, { recursive: true });
  if (left.length > 0) throw new Error(`the run left ${left.join(', ')}`);
});

describe('the suite cluster', () => {
  function request(names: readonly string[], more: Partial<CampaignRequest> = {}): CampaignRequest {
    const effort = { seconds: 0.05, warmUpSeconds: 0, runInSeconds: 0, records: 100 };
    const workloads = names.map(findWorkload);
    return {
      engines: ['ceiling'],
      workloads,
      valueBytes: [100],
      rounds: 1,
      effort,
      memoryBudgetMib: 16,
      data,
      ...more,
    };
  }
  const silent: CampaignListener = { say: () => undefined, measured: () => undefined };

  it('measures speed, latency and processor time, and removes its data', async () => {
    const names = ['put', 'get-quorum-1', 'ycsb-a'];
    const { samples, failures } = await runCampaign(request(names), silent, signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ workload }) => workload)).toEqual(names);
    for (const { measurement } of samples) {
      expect(measurement.opsPerSecond).toBeGreaterThan(0);
      expect(measurement.p999Us).toBeGreaterThanOrEqual(measurement.p50Us);
      expect(measurement.clientCpuUs).toBeGreaterThan(0);
    }
  });

  it.runIf(canRun('wrk'))('measures HTTP (needs wrk)', async () => {
    const asked = request(['http-get', 'http-put'], { engines: ['hono'] });
    const { samples, failures } = await runCampaign(asked, silent, signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ measurement }) => measurement.operations > 0)).toEqual([true, true]);
  });

  const manyKeys = ['scan-ordered', 'get-many', 'set-many', 'bulk-load', 'delete-prefix'];

  it('measures our calls on many keys', async () => {
    const { samples, failures } = await runCampaign(request(manyKeys, { engines: ['ours'] }), silent, signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ workload }) => workload)).toEqual(manyKeys);
    expect(samples.at(-1)?.measurement.operations).toBe(500);
  });

  it.runIf(findProgram('postgres') !== undefined)('measures PostgreSQL (needs PostgreSQL)', async () => {
    // Under root, the servers run as another user.
    chmodSync(data, 0o755);
    const names = ['put', 'get-one', 'compare-and-set', 'increment-hot', 'atomic-2', 'scan-page', ...manyKeys];
    const { samples, failures } = await runCampaign(request(names, { engines: ['postgres'] }), silent, signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ workload }) => workload)).toEqual(names);
  });

  it('reports a system that does not start, and goes on with the others', async () => {
    vi.stubEnv('PATH', '/nowhere');
    onTestFinished(() => void vi.unstubAllEnvs());
    const asked = request(['put'], { engines: ['valkey', 'ceiling'] });
    const { samples, failures } = await runCampaign(asked, silent, signal);
    expect(failures).toMatchObject([{ engine: 'valkey' }]);
    expect(failures[0]?.message).toContain('valkey-server');
    expect(samples).toMatchObject([{ engine: 'ceiling' }]);
  });

  it('leaves its finished tables, but no process and no data, when it is interrupted', {}, async () => {
    const interrupted = new AbortController();
    const tables: number[] = [];
    const listener: CampaignListener = {
      say: (text) => text.startsWith('put, 200') && interrupted.abort(),
      measured: ({ valueBytes }) => tables.push(valueBytes),
    };
    const asked = request(['put'], { valueBytes: [100, 200] });
    await expect(runCampaign(asked, listener, interrupted.signal)).rejects.toThrow('aborted');
    expect(tables).toEqual([100]);
  });
});

it('the suite latency measures what it can, names the rest, and draws its plot', async () => {
  vi.stubEnv('PATH', '/nowhere');
  onTestFinished(() => void vi.unstubAllEnvs());
  const plot = join(data, 'plot.svg');
  const argv = ['--quick', '--engine', 'ours,valkey', '--condition', 'pauses,cold', '--data', data, '--plot', plot];
  const context = { progress: new Progress(undefined, say), signal } as Context;
  const { rows, failures } = await latencySuite.measure(latencySuite.commandLine.parse(argv)!, context);
  expect(readFileSync(plot, 'utf8')).toContain('<polyline class="ours"');
  rmSync(plot);
  expect(rows).toMatchObject([{ system: 'ours', condition: 'pauses' }]);
  expect(Math.min(rows[0]!.get.calls, rows[0]!.put.calls)).toBeGreaterThan(0);
  expect(failures).toEqual([
    'valkey is not installed: conda install --channel conda-forge valkey-server',
    'ours, cold: the slow disk needs Linux and cc: apt-get install gcc',
  ]);
});

it.runIf(canRun('cc') && hasSchedulerTimes())('the suite routine measures a join (needs Linux and cc)', async () => {
  const args = routineSuite.commandLine.parse(['--quick', '--event', 'join', '--data', data])!;
  const context = { progress: new Progress(undefined, say), signal } as Context;
  const { rows, failures } = await routineSuite.measure(args, context);
  expect(failures).toEqual([]);
  expect(rows.map(({ event }) => event)).toEqual(['calm', 'join']);
  // Only nodes that have the preload library count their time.
  expect(rows[1]?.nodeCores).toBeGreaterThan(0);
});

describe('the suite storage', { tags: 'soak' }, () => {
  function request(engines: readonly StorageEngine[], names: readonly string[]) {
    return { engines, workloads: names.map(findStorageWorkload), valueBytes: [100], quick: true };
  }
  const silent = { stepBegun: () => undefined };

  it('measures writing, reading and recovery after a kill, and removes its data', async () => {
    const names = ['put-durable-16', 'get-hot', 'recovery'];
    const { samples, failures } = await runStorage(request(['classic-level'], names), data, silent, signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ workload }) => workload)).toEqual(names);
    for (const { measurement } of samples) expect(measurement.opsPerSecond).toBeGreaterThan(0);
    expect(samples[0]?.measurement.spaceAmplification).toBeGreaterThan(0.1);
    expect(samples[2]?.measurement.figure).toBeGreaterThan(0);
  });

  it('has only one engine work at a time, and leaves later rounds out when it is late', async () => {
    const begun: number[] = [];
    const started = performance.now();
    const { samples, leftOut } = await runStorage(
      { ...request(['ours', 'classic-level'], ['put-durable-16']), quick: false },
      data,
      { stepBegun: ({ round }) => begun.push(round) },
      signal,
      0,
    );
    const worked = samples.reduce((sum, { measurement }) => sum + measurement.seconds, 0);
    expect(worked).toBeLessThan((performance.now() - started) / 1000);
    expect(samples.map(({ round, engine }) => `${round} ${engine}`).sort()).toEqual(['1 classic-level', '1 ours']);
    expect(begun).toEqual([1, 2]);
    expect(leftOut).toBe(1);
  });

  it('ends its process and removes its data when it is interrupted', async () => {
    const interrupted = new AbortController();
    const run = runStorage(
      request(['lmdb'], ['put-buffered-64']),
      data,
      { stepBegun: () => setImmediate(() => interrupted.abort()) },
      interrupted.signal,
    );
    await expect(run).rejects.toThrow('aborted');
  });
});

describe.runIf(process.platform === 'linux')('the suites that watch nodes', { tags: 'soak' }, () => {
  it('growth reports each size', async () => {
    const sizes: SizeResult[] = [];
    const request = { memoryBudgetMib: 16, seconds: 0.05, rounds: 1, restarts: [], data };
    const listener = { say, measured: (size: SizeResult) => void sizes.push(size) };
    await runGrowth({ valueBytes: 10_000, keys: [20, 50] }, request, listener, signal);
    expect(sizes.map((size) => describeSizeResult(size)[0])).toEqual([
      '\n20 values of 10 kB on each node (0.20 MB)',
      '\n50 values of 10 kB on each node (0.50 MB)',
    ]);
    for (const { put, getCold, diskBytes, memoryBytes, keys } of sizes) {
      expect(Math.min(put.operations, getCold.operations, memoryBytes)).toBeGreaterThan(0);
      expect(diskBytes).toBeGreaterThan(keys * 5000);
    }
  });

  it('keys loads a node once, and measures both kinds of build', async () => {
    const request = { keys: 3000, memoryBudgetMib: 16, seconds: 0.05, program: undefined };
    await withFolder(data, async (folder) => {
      const { idle } = await runKeys({ ...request, builds: ['idle'] }, folder, say, signal);
      expect(idle?.mainThreadSeconds).toBeGreaterThan(0);
      const { busy } = await runKeys({ ...request, builds: ['busy'] }, folder, say, signal);
      expect(busy?.getsAfter.operations).toBeGreaterThan(0);
      await expect(runKeys({ ...request, keys: 10, builds: [] }, folder, say, signal)).rejects.toThrow('3000 keys');
    });
  });

  it('sustained records each window', async () => {
    const request = { documents: 100, memoryBudgetMib: 16, windows: 2, windowSeconds: 0.5, data };
    const { windows } = await runSustained('ours', request, say, signal);
    expect(windows.map(({ seconds }) => seconds)).toEqual([0.5, 1]);
    expect(windows.reduce((sum, { puts }) => sum + puts, 0)).toBeGreaterThan(0);
    for (const { diskBytes, memoryBytes } of windows) expect(Math.min(diskBytes, memoryBytes)).toBeGreaterThan(150_000);
  });
});

it('the suite space counts the bytes of a real store', { tags: 'soak' }, async () => {
  const request = { documents: 4000, memoryBudgetMib: 2, idleSeconds: 0 };
  const space = await withFolder(data, (folder) => runSpace(request, folder, signal));
  expect(space.writtenForLoaded).toBeGreaterThan(2);
  expect(space.writtenForOverwritten).toBeGreaterThan(2);
  expect(space.meanFiles).toBeGreaterThan(1);
  expect(space.maxFiles).toBeGreaterThan(space.meanFiles);
  expect(Math.abs(space.reportedGarbage - space.garbage)).toBeLessThan(0.1);
});

it('the suite scale measures the cost of a call on both sides', { tags: 'soak', timeout: 120_000 }, async () => {
  const request = { valuesPerNode: 100, rounds: 2, turns: 1, turnSeconds: 0.5, warmUpCallsPerNode: 10 };
  const rounds = await withFolder(data, (folder) => runScale(3, request, { folder, say, signal }));
  const figures = rounds.flatMap(({ one, separate }) => [
    one.cpuUs,
    one.writeCalls,
    separate.cpuUs,
    separate.writeCalls,
  ]);
  expect(figures).toHaveLength(8);
  expect(figures.filter((figure) => !(Number.isFinite(figure) && figure > 0))).toEqual([]);
});
