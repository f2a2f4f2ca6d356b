/** The metrics of the admission of requests, and of overload. */
import type { NodeStatus } from '@kv/cluster-node';
import { Gauge, type Registry } from 'prom-client';

/** Returns the function that sets the metrics. */
export function addWorkMetrics(registry: Registry): (status: NodeStatus) => void {
  const gauge = (name: string, help: string): Gauge => new Gauge({ name, help, registers: [registry] });
  const overloaded = gauge('kv_overloaded', '1 while this node lacks processor time.');
  const delay = gauge('kv_processor_delay_seconds', 'How long work has recently waited for the processor.');
  const limit = gauge('kv_work_limit', 'The work in progress from which new requests wait.');
  const running = gauge('kv_work_running', 'The work of the requests in progress here.');
  const waiting = gauge('kv_requests_waiting', 'Requests that wait here to start, for the limit or for a crowded key.');
  return ({ health, work }) => {
    overloaded.set(health?.overloaded ? 1 : 0);
    if (work === undefined) return;
    delay.set(work.processorDelayMs / 1000);
    limit.set(work.limit);
    running.set(work.running);
    waiting.set(work.waiting);
  };
}
