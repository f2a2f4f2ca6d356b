import { expect, it } from 'vitest';
import { autoscalingOptions } from './autoscaling-options.ts';
import { scalingPorts } from './autoscaling.ts';
import type { Config } from './config.ts';

it('the policy from scalingPorts() asks for another member if reads take longer than --autoscale-latency', () => {
  const config = { autoscale: { least: 1, most: 3 }, autoscaleLatency: 20, autoscaleOutAfter: 10_000 } as Config;
  const { policy } = scalingPorts(config);
  const loads = [{ operations: 0, loop: 0, disk: 0, latencyMs: 50 }];
  const decisions = Array.from({ length: 15 }, (_, second) =>
    policy.decide({ nowMs: second * 1000, loads, copies: 1, waitingFor: undefined }),
  );
  expect(decisions.at(-1)).toMatchObject({ members: 2, rule: 'latencyMs' });
});

it.each([
  ['loop', { autoscaleCpu: 40 }],
  ['disk', { autoscaleDisk: 40 }],
])('the policy from scalingPorts() asks for another member if %s is above the target in %o', (rule, target) => {
  const { policy } = scalingPorts({ autoscale: { least: 1, most: 3 }, autoscaleOutAfter: 10_000, ...target } as Config);
  const loads = [{ operations: 0, loop: 0.5, disk: 0.5, latencyMs: 0 }];
  const decisions = Array.from({ length: 15 }, (_, second) =>
    policy.decide({ nowMs: second * 1000, loads, copies: 1, waitingFor: undefined }),
  );
  expect(decisions.at(-1)).toMatchObject({ members: 2, rule });
});

it('--autoscale-cpu accepts a whole percentage from 1 to 99, and rejects a fraction', () => {
  const read = (given: unknown) => autoscalingOptions.autoscaleCpu.safeParse(given).data;
  expect([80, '80', '80%', '80 %'].map(read)).toEqual([80, 80, 80, 80]);
  expect([0.8, '0.8', '0', '100', 'most'].map(read)).toEqual(Array(5).fill(undefined));
});
