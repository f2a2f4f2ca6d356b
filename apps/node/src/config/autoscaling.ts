/** Lets the cluster choose how many members it has. Without the option it only says how many it would choose. */
import { performance } from 'node:perf_hooks';
import { Autoscaler } from '@kv/autoscaler';
import type { ScalingPorts } from '@kv/cluster-node';
import type { Config } from './config.ts';

const anyNumber = { least: 1, most: 1024 };

export function scalingPorts({
  autoscale,
  autoscaleOperations: operations,
  autoscaleLatency: latencyMs,
  autoscaleOutAfter,
  autoscaleInAfter,
}: Config): ScalingPorts {
  // Scaling in must be slower than scaling out, also if only one of the two times is given.
  const outAfterMs = autoscaleOutAfter ?? Math.min(60_000, autoscaleInAfter ?? Number.POSITIVE_INFINITY);
  const inAfterMs = autoscaleInAfter ?? Math.max(300_000, outAfterMs);
  const targets = { ...(operations !== undefined && { operations }), ...(latencyMs !== undefined && { latencyMs }) };
  const { least: minMembers, most: maxMembers } = autoscale ?? anyNumber;
  let last = performance.eventLoopUtilization();
  return {
    policy: new Autoscaler({ minMembers, maxMembers, ...targets, outAfterMs, inAfterMs }),
    acts: autoscale !== undefined,
    loop: () => {
      const before = last;
      last = performance.eventLoopUtilization();
      return performance.eventLoopUtilization(last, before).utilization;
    },
  };
}
