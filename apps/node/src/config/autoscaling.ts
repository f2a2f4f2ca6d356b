/** Lets the cluster choose its number of members. Without `--autoscale` the number is only a recommendation. */
import { performance } from 'node:perf_hooks';
import { Autoscaler } from '@kv/autoscaler';
import type { ScalingPorts } from '@kv/cluster-node';
import type { Config } from './config.ts';

const anyNumber = { least: 1, most: 1024 };

export function scalingPorts({
  autoscale,
  autoscaleCpu: cpuPercent,
  autoscaleDisk: diskPercent,
  autoscaleOperations: operations,
  autoscaleLatency: latencyMs,
  autoscaleOutAfter: outAfterMs,
  autoscaleInAfter: inAfterMs,
}: Config): ScalingPorts {
  const given = {
    ...(cpuPercent !== undefined && { loop: cpuPercent / 100 }),
    ...(diskPercent !== undefined && { disk: diskPercent / 100 }),
    ...(operations !== undefined && { operations }),
    ...(latencyMs !== undefined && { latencyMs }),
    ...(outAfterMs !== undefined && { outAfterMs }),
    ...(inAfterMs !== undefined && { inAfterMs }),
  };
  const { least: minMembers, most: maxMembers } = autoscale ?? anyNumber;
  let last = performance.eventLoopUtilization();
  return {
    policy: new Autoscaler({ minMembers, maxMembers, ...given }),
    acts: autoscale !== undefined,
    bounds: autoscale && { min: minMembers, max: maxMembers },
    decidesDuringMoves: true,
    loop: () => {
      const before = last;
      last = performance.eventLoopUtilization();
      return performance.eventLoopUtilization(last, before).utilization;
    },
  };
}
