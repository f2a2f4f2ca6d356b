/** Measures the processor time and the memory of this process. */
import os from 'node:os';
import type { ActivityReport } from '@kv/wire';
import { inheritedCoreLimit, inheritedMemoryLimit } from './cgroup-limit.ts';

export function measureProcess(): NonNullable<ActivityReport['process']> {
  const { user, system } = process.cpuUsage();
  return {
    processorMs: Math.round((user + system) / 1000),
    memoryBytes: process.memoryUsage.rss(),
    memoryLimitBytes: memoryLimitBytes(),
  };
}

/** The cores that the nodes of this machine can use. Undefined in a Kubernetes pod, which has its own host name and only one node. */
export function usableCores(): number | undefined {
  if (process.env['KUBERNETES_SERVICE_HOST']) return undefined;
  return Math.max(1, Math.floor(Math.min(os.availableParallelism(), inheritedCoreLimit())));
}

/** The memory of the machine, or the lowest limit of the process's cgroups: a container, a unit of systemd, a slice. */
export function memoryLimitBytes(): number {
  // Without a limit, versions of Node.js answer undefined, 0 or 2^64.
  return Math.min(os.totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY, inheritedMemoryLimit());
}
