/** Metrics that only a node with a certificate has. */
import { Gauge, type Registry } from 'prom-client';
import { addReasonMetric } from './reason-metric.ts';

export interface MeasuredGate {
  readonly expiresAt: Date;
  /** By reason. */
  readonly refusals: ReadonlyMap<string, number>;
}

export function addGateMetrics(registry: Registry, gate: MeasuredGate): void {
  const expires: Gauge = new Gauge({
    name: 'kv_certificate_expires_seconds',
    help: "Seconds until this node's certificate or an authority above it expires.",
    registers: [registry],
    collect: () => expires.set((gate.expiresAt.getTime() - Date.now()) / 1000),
  });
  const help = 'Connections and requests refused because of who sent them, by reason.';
  addReasonMetric(registry, { name: 'kv_access_refused_total', help }, () => gate.refusals);
}
