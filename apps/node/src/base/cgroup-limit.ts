/** Reads the limits of this process's cgroup and its ancestors. `process.constrainedMemory` ignores ancestors. */
import fs from 'node:fs';
import { dirname, join } from 'node:path';

const mount = '/sys/fs/cgroup';

/** Returns the lowest limit in bytes, or infinity. With cgroups v2, a container cannot see the limits outside its cgroup namespace. */
export function inheritedMemoryLimit(): number {
  const groups = read('/proc/self/cgroup');
  const v1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(\/.*)$/m.exec(groups)?.[1];
  const v2 = /^0::(\/.*)$/m.exec(groups)?.[1] ?? '/';
  const limits = v1 === undefined ? limitsOfV2(v2) : limitsOfV1(v1);
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0));
}

/** Returns the lowest quota of CPU time in cores, or infinity. */
export function inheritedCoreLimit(): number {
  const groups = read('/proc/self/cgroup');
  const v1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(\/.*)$/m.exec(groups)?.[1];
  const quotaOf = (path: string): string[] =>
    v1 === undefined
      ? read(join(mount, path, 'cpu.max')).split(' ')
      : ['cpu.cfs_quota_us', 'cpu.cfs_period_us'].map((name) => read(join(mount, 'cpu', path, name)));
  const quotas = withParents(v1 ?? /^0::(\/.*)$/m.exec(groups)?.[1] ?? '/').map(quotaOf);
  return Math.min(...quotas.map(([quota, period]) => Number(quota) / Number(period)).filter((cores) => cores > 0));
}

function withParents(path: string): string[] {
  return path === '/' ? [path] : [path, ...withParents(dirname(path))];
}

/** The kernel reports the lowest limit. A container may have its own cgroup mounted as the root. */
function limitsOfV1(path: string): string[] {
  const reports = [path, '/'].map((each) => read(join(mount, 'memory', each, 'memory.stat')));
  return reports.map((report) => /^hierarchical_memory_limit (\d+)$/m.exec(report)?.[1] ?? '');
}

function limitsOfV2(path: string): string[] {
  return withParents(path).flatMap((each) =>
    ['memory.max', 'memory.high'].map((name) => read(join(mount, each, name))),
  );
}

/** Returns '' for a missing file. */
function read(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
