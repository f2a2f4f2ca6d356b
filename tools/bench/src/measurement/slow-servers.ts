/**
 * Gives each node a server of two cores, on a machine that has fewer. The clocks of all processes run `factor` times slower. A node's main
 * thread gets 1 / `factor` of a core, and its other threads as much again. The quotas need the cgroups of Linux, version 1 or 2.
 */
import { accessSync, constants, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { announceChange, noticeMs } from './slow-clock.ts';

/** A thread that has used up its quota waits for the next period, so a quota is short. */
const quotaUs = 2000;
const groups = ['main', 'others'];
const confineEveryMs = 20;

export interface Hierarchy {
  readonly version: 1 | 2;
  /** The folder in which new groups get the CPU controller. */
  readonly parent: string;
}

/** @param membership the text of `/proc/self/cgroup` */
export function findHierarchy(membership: string, root = '/sys/fs/cgroup'): Hierarchy {
  const ofVersion1 = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(membership)?.[1];
  if (ofVersion1 !== undefined) return { version: 1, parent: join(root, 'cpu', ofVersion1) };
  // In version 2, only the root may have both processes and groups with controllers.
  return { version: 2, parent: join(root, dirname(/^0::(.*)$/m.exec(membership)?.[1] ?? '/')) };
}

/** Returns undefined if this user cannot set CPU quotas. */
export function ownHierarchy(): Hierarchy | undefined {
  try {
    const hierarchy = findHierarchy(readFileSync('/proc/self/cgroup', 'utf8'));
    accessSync(join(hierarchy.parent, 'cgroup.procs'), constants.W_OK);
    return hierarchy;
  } catch {
    return undefined;
  }
}

/** This process must have the variables of `slowClockIn`, and pass them on to its nodes. */
export class SlowServers implements Disposable {
  readonly #hierarchy: Hierarchy;
  readonly #factor: number;
  readonly #changes: bigint[] = [];
  readonly #folders: string[] = [];
  readonly #placed = new Set<string>();

  constructor(hierarchy: Hierarchy, factor: number) {
    this.#hierarchy = hierarchy;
    this.#factor = factor;
  }

  /** Runs the work in slow time. @param pids of the nodes that run at the moment */
  async during<Result>(pids: () => readonly number[], work: () => Promise<Result>): Promise<Result> {
    // A new thread begins in the group of the thread that has started it, and a new node in none.
    const confine = (): void => pids().forEach((pid) => this.#confine(pid));
    confine();
    this.#setQuotas(quotaUs);
    await this.#changePace();
    const confining = setInterval(confine, confineEveryMs);
    try {
      return await work();
    } finally {
      clearInterval(confining);
      this.#setQuotas(undefined);
      await this.#changePace();
    }
  }

  /** The nodes must have ended. */
  [Symbol.dispose](): void {
    for (const folder of this.#folders.reverse()) rmdirSync(folder);
  }

  async #changePace(): Promise<void> {
    this.#changes.push(process.hrtime.bigint() + BigInt(noticeMs * 1e6));
    announceChange(process.env['SLOW_CLOCK_STATE'] as string, this.#factor, this.#changes);
    await delay(noticeMs + 1);
  }

  #confine(pid: number): void {
    const isVersion1 = this.#hierarchy.version === 1;
    const folder = join(this.#hierarchy.parent, `kv-bench-${pid}`);
    try {
      if (!this.#folders.includes(folder)) {
        this.#make(folder, { 'cgroup.procs': pid, ...(!isVersion1 && { 'cgroup.subtree_control': '+cpu' }) });
        const kind = isVersion1 ? { 'cpu.cfs_period_us': this.#factor * quotaUs } : { 'cgroup.type': 'threaded' };
        for (const group of groups) this.#make(join(folder, group), kind);
        this.#setQuotas(quotaUs);
      }
      for (const thread of readdirSync(`/proc/${pid}/task`).filter((each) => !this.#placed.has(each))) {
        const group = Number(thread) === pid ? 'main' : 'others';
        writeFileSync(join(folder, group, isVersion1 ? 'tasks' : 'cgroup.threads'), thread);
        this.#placed.add(thread);
      }
    } catch (error) {
      // A thread or the process may have ended.
      const { code, path = '' } = error as NodeJS.ErrnoException;
      if (code !== 'ESRCH' && !path.startsWith('/proc/')) throw error;
    }
  }

  #make(folder: string, settings: object): void {
    mkdirSync(folder);
    this.#folders.push(folder);
    for (const [file, value] of Object.entries(settings)) writeFileSync(join(folder, file), String(value));
  }

  #setQuotas(us: number | undefined): void {
    for (const group of this.#folders.filter((folder) => groups.includes(basename(folder)))) {
      if (this.#hierarchy.version === 1) writeFileSync(join(group, 'cpu.cfs_quota_us'), String(us ?? -1));
      else writeFileSync(join(group, 'cpu.max'), `${us ?? 'max'} ${this.#factor * quotaUs}`);
    }
  }
}
