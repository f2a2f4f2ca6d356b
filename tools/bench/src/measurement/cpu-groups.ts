/**
 * Gives processes CPU quotas with the cgroups of Linux, version 1 or 2, so that a node on a shared machine acts like a
 * server of its own. Each group also has a high weight, so that other programs disturb it less.
 */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** A process that has used up its quota waits for the next period. The usual 100 ms would dominate every latency. */
const periodUs = 10_000;

export interface Hierarchy {
  readonly version: 1 | 2;
  /** The folder of this process's group. */
  readonly own: string;
  /** The folder in which new groups get the CPU controller. */
  readonly parent: string;
}

/** @param membership the text of `/proc/self/cgroup` */
export function findHierarchy(membership: string, root = '/sys/fs/cgroup'): Hierarchy | undefined {
  const ofVersion1 = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(membership)?.[1];
  if (ofVersion1 !== undefined) {
    const own = join(root, 'cpu', ofVersion1);
    return { version: 1, own, parent: own };
  }
  const ofVersion2 = /^0::(.*)$/m.exec(membership)?.[1];
  if (ofVersion2 === undefined) return undefined;
  // In version 2, only the root may have both processes and groups with controllers.
  return { version: 2, own: join(root, ofVersion2), parent: join(root, dirname(ofVersion2)) };
}

export class CpuGroups implements Disposable {
  readonly #hierarchy: Hierarchy;
  readonly #folders = new Set<string>();

  private constructor(hierarchy: Hierarchy) {
    this.#hierarchy = hierarchy;
  }

  /**
   * Moves this process into a group without a quota. The processes that it starts begin there too.
   * @returns undefined if the system has no CPU controller, or this user may not use it
   */
  static open(hierarchy: Hierarchy | undefined = ownHierarchy()): CpuGroups | undefined {
    if (hierarchy === undefined) return undefined;
    const groups = new CpuGroups(hierarchy);
    try {
      groups.place('clients', process.pid, Infinity);
      return groups;
    } catch {
      for (const folder of groups.#folders) rmdirSync(folder);
      return undefined;
    }
  }

  /** @param cores the quota of the group with this name; `Infinity` for none */
  place(name: string, pid: number, cores: number): void {
    const { version, parent } = this.#hierarchy;
    const folder = join(parent, `kv-bench-${process.pid}-${name}`);
    if (!this.#folders.has(folder)) mkdirSync(folder);
    this.#folders.add(folder);
    const quotaUs = Number.isFinite(cores) ? Math.round(cores * periodUs) : undefined;
    // Both weights are a hundred times the default.
    const settings =
      version === 1
        ? { 'cpu.shares': 102_400, 'cpu.cfs_period_us': periodUs, 'cpu.cfs_quota_us': quotaUs ?? -1 }
        : { 'cpu.weight': 10_000, 'cpu.max': `${quotaUs ?? 'max'} ${periodUs}` };
    for (const [file, value] of Object.entries(settings)) writeFileSync(join(folder, file), String(value));
    writeFileSync(join(folder, 'cgroup.procs'), String(pid));
  }

  /** The other processes must have ended. */
  [Symbol.dispose](): void {
    writeFileSync(join(this.#hierarchy.own, 'cgroup.procs'), String(process.pid));
    for (const folder of this.#folders) rmdirSync(folder);
  }
}

function ownHierarchy(): Hierarchy | undefined {
  return process.platform === 'linux' ? findHierarchy(readFileSync('/proc/self/cgroup', 'utf8')) : undefined;
}
