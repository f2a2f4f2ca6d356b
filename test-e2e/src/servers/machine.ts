/**
 * A server with a real systemd or a real Docker engine, in namespaces and cgroups of its own. No link leads out of its network, and it gets
 * no variable of the caller. Its files outlast a reboot, and its processes end with this one.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { workspace } from '../bundled-command.ts';
import { run, runLong, until } from '../kubernetes/cluster/processes.ts';
import { ControlGroups, type Hierarchy, listHierarchies } from '../kubernetes/sandbox/control-groups.ts';
import type { NetworkHosts } from '../network-hosts/network-hosts.ts';

export interface MachineOptions {
  readonly hosts: NetworkHosts;
  readonly address: string;
  /** A new folder for the machine's own files. */
  readonly folder: string;
  /** The folders that make up its root, the top one first. */
  readonly layers: readonly string[];
  /** All machines have this folder at `/shared`. Each has another one at `/disk`. */
  readonly shared: string;
  readonly init: 'systemd' | 'docker';
}

const bootScript = join(workspace, 'test-e2e/src/servers/boot.sh');
const namespaces = ['--mount', '--pid', '--ipc', '--uts', '--cgroup'];
const cleanEnvironment = [
  'env',
  '-i',
  'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  'HOME=/root',
];

const inits = {
  systemd: {
    command: ['env', 'container=kv', '/lib/systemd/systemd', 'systemd.mask=timers.target', 'systemd.mask=getty.target'],
    isUp: 'systemctl is-active basic.target',
  },
  docker: {
    // Without a name server of its own, the engine would give containers a public one.
    command: ['dockerd', '--data-root=/disk', '--exec-opt=native.cgroupdriver=cgroupfs', '--dns=127.0.0.1'],
    isUp: 'docker version',
  },
} as const;

export class Machine implements AsyncDisposable {
  readonly address: string;
  readonly #options: MachineOptions;
  #running:
    | { readonly unshare: ChildProcess; readonly groups: ControlGroups; readonly ended: Promise<unknown> }
    | undefined;

  constructor(options: MachineOptions) {
    this.address = options.address;
    this.#options = options;
  }

  async boot(): Promise<void> {
    const { hosts, address, folder, layers, shared, init } = this.#options;
    const name = `server-${address.replace(/.*\./, '')}`;
    await mkdir(folder, { recursive: true });
    const groups = new ControlGroups();
    await groups.create(`kv-${name}-${process.pid}`, [...listHierarchies(), await unifiedHierarchy()]);
    const hierarchies = init === 'docker' ? listHierarchies().map((hierarchy) => hierarchy.name) : [];
    const [program = '', ...args] = [
      ...[...groups.enter, ...hosts.on(address), ...cleanEnvironment, 'setpriv', '--pdeathsig=KILL'],
      ...['unshare', ...namespaces, '--fork', '--kill-child', '--propagation=private'],
      ...['sh', bootScript, name, layers.join(':'), shared, hierarchies.join(' '), ...inits[init].command],
    ];
    const unshare = spawn(program, args, { cwd: folder, detached: true, stdio: ['ignore', 'ignore', 'pipe'] });
    let said = '';
    unshare.stderr.on('data', (part) => (said += String(part)));
    this.#running = { unshare, groups, ended: once(unshare, 'exit') };
    await until(`${name} boots`, async () => unshare.exitCode !== null || this.type(inits[init].isUp));
    if (unshare.exitCode !== null) throw new Error(`${name} does not boot: ${said}`);
  }

  /** Shuts systemd down in order, and boots again. */
  async reboot(): Promise<void> {
    // The shutdown may end this command.
    await this.type('systemctl reboot').catch(() => undefined);
    await this.#running?.ended;
    await this[Symbol.asyncDispose]();
    await this.boot();
  }

  /** Runs commands as root, in `/shared`. Resolves with their standard output, and rejects at the first one that fails. */
  async type(commands: string): Promise<string> {
    if (this.#running === undefined) throw new Error(`${this.address} is switched off`);
    const { unshare, groups } = this.#running;
    const first = (await readFile(`/proc/${unshare.pid}/task/${unshare.pid}/children`, 'utf8')).trim();
    const enter = [...groups.enter, 'nsenter', `--target=${first}`, '--net', ...namespaces];
    // Only a machine that has changed its root has /shared.
    try {
      return await runLong(...enter, ...cleanEnvironment, 'bash', '-eo', 'pipefail', '-c', `cd /shared\n${commands}`);
    } catch (cause) {
      const { stdout = '', stderr = '' } = cause as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`this failed on ${this.address}:\n${commands}\n${stdout}${stderr}`, { cause });
    }
  }

  /** Cuts the power. */
  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    running?.unshare.kill('SIGKILL');
    await running?.groups[Symbol.asyncDispose]();
  }
}

/** systemd needs a cgroup of version 2, even without controllers. */
async function unifiedHierarchy(): Promise<Hierarchy> {
  const mount = await run('findmnt', '--noheadings', '--first-only', '--types=cgroup2', '--output=TARGET');
  const own = /^0::(.*)$/m.exec(await readFile('/proc/self/cgroup', 'utf8'))?.[1] ?? '/';
  return { name: 'unified', folder: join(mount.trim(), own) };
}
