import { expect, it } from 'vitest';
import { scalingPorts } from './autoscaling.ts';
import type { Config } from './config.ts';

it('wants another member if reads take longer than --autoscale-latency', () => {
  const config = { autoscale: { least: 1, most: 3 }, autoscaleLatency: 20, autoscaleOutAfter: 10_000 } as Config;
  const { policy } = scalingPorts(config);
  const loads = [{ operations: 0, loop: 0, disk: 0, latencyMs: 50 }];
  const decisions = Array.from({ length: 15 }, (_, second) =>
    policy.decide({ nowMs: second * 1000, loads, copies: 1, waitingFor: undefined }),
  );
  expect(decisions.at(-1)).toMatchObject({ members: 2, rule: 'latencyMs' });
});
