/** The memory limits of the cgroups above that of this process. `process.constrainedMemory` sees only the process's own. */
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

/** The kernel reports the lowest limit. A container may have its own cgroup mounted as the root. */
function limitsOfV1(path: string): string[] {
  const reports = [path, '/'].map((each) => read(join(mount, 'memory', each, 'memory.stat')));
  return reports.map((report) => /^hierarchical_memory_limit (\d+)$/m.exec(report)?.[1] ?? '');
}

function limitsOfV2(path: string): string[] {
  const own = ['memory.max', 'memory.high'].map((name) => read(join(mount, path, name)));
  return path === '/' ? own : [...own, ...limitsOfV2(dirname(path))];
}

/** Returns '' for a missing file. */
function read(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
