/** The metrics of the estimated size of each keyspace. */
import type { NodeStatus } from '@kv/cluster-node';
import { Gauge, type Registry } from 'prom-client';

/** Returns the function that sets the metrics. */
export function addSizeMetrics(registry: Registry): (status: NodeStatus) => void {
  const gauge = (name: string, help: string) =>
    new Gauge({ name, help, labelNames: ['keyspace'], registers: [registry] });
  const gauges = {
    keys: gauge('kv_keyspace_estimated_keys', 'Keys of the whole keyspace, estimated from the ranges of this node.'),
    bytes: gauge('kv_keyspace_estimated_bytes', 'Stored bytes of one copy of the keyspace, estimated in the same way.'),
  };
  return ({ estimatedSizes = [] }) => {
    for (const field of ['keys', 'bytes'] as const) {
      gauges[field].reset();
      for (const size of estimatedSizes) gauges[field].set({ keyspace: size.keyspace }, size[field]);
    }
  };
}
