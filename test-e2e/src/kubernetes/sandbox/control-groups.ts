/** A new cgroup below that of this process, in each hierarchy of cgroups v1 that a kubelet needs. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

export const cgroupRoot = '/sys/fs/cgroup';
const controllers = ['cpu', 'cpuacct', 'cpuset', 'memory', 'devices', 'freezer', 'blkio', 'pids'];
/** By default, all of Kubernetes would get as much CPU time as one thread outside. On a busy machine, calls would then time out. */
const cpuShares = 32 * 1024;
const removeWithinMs = 60_000;

export interface Hierarchy {
  /** Its controllers, such as `cpu,cpuacct`. */
  readonly name: string;
  /** The folder of this process's cgroup. */
  readonly folder: string;
}

/** Returns none on a machine with cgroups v2. */
export function listHierarchies(): Hierarchy[] {
  return readFileSync('/proc/self/cgroup', 'utf8')
    .split('\n')
    .flatMap((line) => {
      const [, name = '', path = ''] = line.split(':');
      const isNeeded = name.split(',').some((controller) => controllers.includes(controller));
      return isNeeded ? [{ name, folder: join(cgroupRoot, name, path) }] : [];
    });
}

export class ControlGroups implements AsyncDisposable {
  readonly folders: string[] = [];

  async create(name: string, hierarchies: readonly Hierarchy[] = listHierarchies()): Promise<void> {
    for (const { folder: parent } of hierarchies) {
      const folder = join(parent, name);
      await mkdir(folder);
      this.folders.push(folder);
      if (existsSync(join(folder, 'cpu.shares'))) await writeFile(join(folder, 'cpu.shares'), String(cpuShares));
      if (!existsSync(join(folder, 'cpuset.cpus'))) continue;
      // A new cpuset is empty, and takes no process.
      for (const file of ['cpuset.cpus', 'cpuset.mems']) {
        await writeFile(join(folder, file), await readFile(join(parent, file)));
      }
      await writeFile(join(folder, 'cgroup.clone_children'), '1');
    }
  }

  /** Put this before a command, to run it in the cgroups. */
  get enter(): string[] {
    const script = 'while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs"; shift; done; shift; exec "$@"';
    return ['sh', '-ec', script, 'sh', ...this.folders, '--'];
  }

  /** Waits until the processes in the cgroups have ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    const deadline = performance.now() + removeWithinMs;
    for (const folder of this.folders) await removeTree(folder, deadline);
  }
}

async function removeTree(folder: string, deadline: number): Promise<void> {
  for (; ; await delay(100)) {
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      if (entry.isDirectory()) await removeTree(join(folder, entry.name), deadline);
    }
    try {
      return await rmdir(folder);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EBUSY' || performance.now() > deadline) throw error;
    }
  }
}
