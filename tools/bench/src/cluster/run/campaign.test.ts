import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { EngineName } from '../engines.ts';
import { canRun } from '../installed.ts';
import { findWorkload } from '../workloads/all-workloads.ts';
import { type CampaignListener, type CampaignRequest, runCampaign } from './campaign.ts';
import { planTables } from './plan.ts';

let data: string;

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'bench-test-'));
});

afterEach(() => rmSync(data, { recursive: true }));

function request(names: readonly string[], more: Partial<CampaignRequest> = {}): CampaignRequest {
  const effort = { seconds: 0.05, warmUpSeconds: 0, runInSeconds: 0, records: 100 };
  const workloads = names.map(findWorkload);
  return { engines: ['ceiling'], workloads, valueBytes: [100], rounds: 1, effort, memoryBudgetMib: 16, data, ...more };
}

function planSteps(asked: CampaignRequest) {
  return planTables(asked).flatMap(({ steps, ...table }) => steps.map((step) => ({ ...table, ...step })));
}

describe('the plan of a run', () => {
  it('begins each round with another system, and measures each with what it can do', () => {
    const steps = planSteps(request(['put', 'strong-put'], { engines: ['ours', 'ceiling'], rounds: 3 }));
    expect(
      steps.map(({ round, engines, workloads }) => `${round} ${engines.join('+')} ${workloads.join('+')}`),
    ).toEqual([
      '1 ours put+strong-put',
      '1 ceiling put',
      '2 ceiling put',
      '2 ours put+strong-put',
      '3 ours put+strong-put',
      '3 ceiling put',
    ]);
  });

  it('runs ours with TLS and ours without at the same time, for what is measured over TLS', () => {
    const planned = (engines: readonly EngineName[]): string[] =>
      planSteps(request(['put', 'put-tls', 'get-one-tls'], { engines })).map((step) => {
        return `${step.engines.join('+')} ${step.tls} ${step.workloads.join('+')}`;
      });
    expect(planned(['ours', 'plain', 'ceiling'])).toEqual([
      'ours false put',
      'ceiling false put',
      'ours+plain true put-tls+get-one-tls',
    ]);
    expect(planned(['plain'])).toEqual(['plain true put-tls+get-one-tls']);
    expect(planned(['ceiling'])).toEqual(['ceiling false put']);
  });

  it('leaves out what has no figure to reach, for all values but the first, where it must be quick', () => {
    const steps = planSteps(request(['put', 'get-quorum', 'ycsb-a'], { valueBytes: [100, 10_240], quick: true }));
    expect(steps.map(({ valueBytes, workloads }) => `${valueBytes} ${workloads.join('+')}`)).toEqual([
      '100 put+get-quorum+ycsb-a',
      '10240 put',
    ]);
  });

  it('finishes one table before the next, and loads cold data only once', () => {
    const steps = planSteps(request(['get-cold', 'put'], { engines: ['ours'], valueBytes: [100, 10_000], rounds: 2 }));
    expect(steps.map(({ valueBytes, workloads }) => `${valueBytes} ${workloads.join('+')}`)).toEqual([
      ...['100 put', '100 put', '10000 put', '10000 put'],
      '10000 get-cold',
    ]);
  });

  it('loads wide data only once, on nodes of its own', () => {
    const steps = planSteps(request(['resp-set', 'resp-set-wide'], { engines: ['ours'], rounds: 2 }));
    expect(steps.map(({ rounds, workloads }) => `${rounds} ${workloads.join('+')}`)).toEqual([
      '1 resp-set',
      '1 resp-set',
      '2 resp-set-wide',
    ]);
  });

  it('starts no system that has nothing to do', () => {
    const steps = planSteps(request(['increment-hot'], { engines: ['ours', 'ceiling'], valueBytes: [100, 10_000] }));
    expect(steps.map(({ engines, valueBytes }) => `${engines.join('+')} ${valueBytes}`)).toEqual(['ours 100']);
  });
});

describe('a run, with real processes', () => {
  const silent: CampaignListener = { say: () => undefined, measured: () => undefined };

  it('measures speed, latency and processor time, and removes its data', async () => {
    const names = ['put', 'get-quorum-1', 'ycsb-a'];
    const { samples, failures } = await runCampaign(request(names), silent, new AbortController().signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ workload }) => workload)).toEqual(names);
    for (const { measurement } of samples) {
      expect(measurement.opsPerSecond).toBeGreaterThan(0);
      expect(measurement.p999Us).toBeGreaterThanOrEqual(measurement.p50Us);
      expect(measurement.clientCpuUs).toBeGreaterThan(0);
    }
    expect(readdirSync(data)).toEqual([]);
  });

  it.runIf(canRun('wrk'))('measures HTTP (needs wrk)', { tags: 'thorough' }, async () => {
    const asked = request(['http-get', 'http-put'], { engines: ['hono'] });
    const { samples, failures } = await runCampaign(asked, silent, new AbortController().signal);
    expect(failures).toEqual([]);
    expect(samples.map(({ measurement }) => measurement.operations > 0)).toEqual([true, true]);
  });

  it('reports a system that does not start, and goes on with the others', { tags: 'thorough' }, async () => {
    vi.stubEnv('PATH', '/nowhere');
    onTestFinished(() => void vi.unstubAllEnvs());
    const asked = request(['put'], { engines: ['redis', 'ceiling'] });
    const { samples, failures } = await runCampaign(asked, silent, new AbortController().signal);
    expect(failures).toMatchObject([{ engine: 'redis' }]);
    expect(failures[0]?.message).toContain('redis-server');
    expect(samples).toMatchObject([{ engine: 'ceiling' }]);
  });

  it('leaves its finished tables, but no process and no data, when it is interrupted', {
    tags: 'thorough',
  }, async () => {
    const interrupted = new AbortController();
    const tables: number[] = [];
    const listener: CampaignListener = {
      say: (text) => text.startsWith('put, 200') && interrupted.abort(),
      measured: ({ valueBytes }) => tables.push(valueBytes),
    };
    const asked = request(['put'], { valueBytes: [100, 200] });
    await expect(runCampaign(asked, listener, interrupted.signal)).rejects.toThrow('aborted');
    expect(tables).toEqual([100]);
    expect(readdirSync(data)).toEqual([]);
  });
});
