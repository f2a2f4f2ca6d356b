/** The age of the last good backup, as a metric. */
import { Gauge, type Registry } from 'prom-client';
import type { LastBackup } from '../last-backup.ts';

export type MeasuredBackup = Pick<LastBackup, 'ageMs'>;

export function addBackupMetric(registry: Registry, backup: MeasuredBackup): void {
  const age: Gauge = new Gauge({
    name: 'kv_backup_age_seconds',
    help: 'Seconds since the latest moment that a verified backup can restore.',
    registers: [registry],
    collect: () => {
      const { ageMs } = backup;
      if (ageMs === undefined) age.remove();
      else age.set(ageMs / 1000);
    },
  });
}
