/** The metrics of the member's judgement of itself, and of the failures that the cluster can still bear. */
import type { HealthProblem, NodeStatus } from '@kv/cluster-node';
import { Gauge, type Registry } from 'prom-client';

const problems: readonly HealthProblem[] = ['cannot-sync', 'cannot-read', 'no-room', 'no-majority', 'damaged'];

/** Returns the function that sets the metrics. */
export function addHealthMetrics(registry: Registry): (status: NodeStatus) => void {
  const registers = [registry];
  const unhealthy = new Gauge({
    name: 'kv_health_problem',
    help: '1 while this node has the problem.',
    labelNames: ['problem'],
    registers,
  });
  const slow = new Gauge({ name: 'kv_disk_slow', help: '1 while the disk of this node answers slowly.', registers });
  const losable = new Gauge({
    name: 'kv_can_lose_members',
    help: 'Members that may still fail before some key loses its last copy (data) or its majority (availability). -1: it has.',
    labelNames: ['keeping'],
    registers,
  });
  return ({ health, canLose }) => {
    for (const problem of problems) unhealthy.set({ problem }, health?.problems.includes(problem) ? 1 : 0);
    slow.set(health?.slow ? 1 : 0);
    for (const keeping of ['data', 'availability'] as const) losable.set({ keeping }, canLose[keeping]);
  };
}
