/**
 * Runs a script where a kubelet cannot affect this machine: in new network, mount, PID, IPC, UTS and cgroup namespaces. No link leads out
 * of the network, and no variable of the caller, such as `KUBECONFIG`, is passed in. All processes and mounts end with the script.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { workspace } from '../../bundled-command.ts';
import { ControlGroups, listHierarchies } from './control-groups.ts';

export interface SandboxOptions {
  /** The working directory and the home of the script. */
  readonly folder: string;
  /** Its `PATH`. */
  readonly path: string;
}

const sandboxName = 'kv-kubernetes';
const isolate = join(workspace, 'test-e2e/src/kubernetes/sandbox/isolate.sh');
const namespaces = ['--net', '--mount', '--pid', '--ipc', '--uts', '--cgroup'];

/** Returns what this machine lacks, or undefined. */
export function whyNoSandbox(): string | undefined {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'needs Linux and root';
  if (listHierarchies().length === 0) return 'needs cgroups v1: boot with systemd.unified_cgroup_hierarchy=0';
  const programs = ['unshare', 'ip', 'nft', 'git', 'apt-get', 'micromamba'];
  const missing = programs.filter((program) => spawnSync(program, ['--version']).error !== undefined);
  if (missing.length === 0) return undefined;
  return `needs ${missing.join(', ')}: on Debian 12, install iproute2, nftables and git, and micromamba from conda-forge`;
}

/** Resolves with the exit code of the script. SIGINT and SIGTERM end it. */
export async function runInSandbox(script: URL, args: readonly string[], options: SandboxOptions): Promise<number> {
  const { folder, path } = options;
  await using groups = new ControlGroups();
  await groups.create(`${sandboxName}-${process.pid}`);
  const hierarchies = listHierarchies().map(({ name }) => name);
  const [program = '', ...command] = [
    ...groups.enter,
    ...['unshare', ...namespaces, '--fork', '--kill-child', '--propagation', 'private', '--mount-proc'],
    ...['sh', isolate, sandboxName, hierarchies.join(' '), process.execPath, fileURLToPath(script), ...args],
  ];
  const env = { PATH: path, HOME: folder };
  const sandbox = spawn(program, command, { cwd: folder, env, detached: true, stdio: ['pipe', 'inherit', 'inherit'] });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => sandbox.kill('SIGKILL'));
  const [code] = (await once(sandbox, 'exit')) as [number | null];
  return code ?? 1;
}

/** The script calls this first. It throws outside a sandbox, and ends the script if the caller of the sandbox is killed. */
export function requireSandbox(): void {
  if (hostname() !== sandboxName) throw new Error('only `npm run e2e -- kubernetes` may run this script');
  process.stdin.on('end', () => process.exit(1)).resume();
}
