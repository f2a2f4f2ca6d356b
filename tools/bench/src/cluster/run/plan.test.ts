import { describe, expect, it } from 'vitest';
import type { EngineName } from '../engines.ts';
import { findWorkload } from '../workloads/all-workloads.ts';
import { type PlanRequest, planTables } from './plan.ts';

function request(names: readonly string[], more: Partial<PlanRequest> = {}): PlanRequest {
  return { engines: ['ceiling'], workloads: names.map(findWorkload), valueBytes: [100], rounds: 1, ...more };
}

function planSteps(asked: PlanRequest) {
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
    const steps = planSteps(request(['get-cold', 'put'], { engines: ['ours'], valueBytes: [100, 10_240], rounds: 2 }));
    expect(steps.map(({ valueBytes, workloads }) => `${valueBytes} ${workloads.join('+')}`)).toEqual([
      ...['100 put', '100 put', '10240 put', '10240 put'],
      '10240 get-cold',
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
