/** `npm run e2e -- systemd` and `npm run e2e -- compose`. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { listHierarchies } from '../kubernetes/sandbox/control-groups.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { runCompose } from './run-compose.ts';
import { runSystemd } from './run-systemd.ts';
import { Site, say } from './site.ts';

const programs = { type: 'string', default: '/var/cache/kv-servers' } as const;

export function systemdCommand(args: readonly string[]): Promise<number> {
  const options = { programs, suite: { type: 'string', default: 'bookworm' } } as const;
  const { values } = parseArgs({ args: [...args], options });
  return runAtSite(values.programs, (site) => runSystemd(site, values.suite));
}

export function composeCommand(args: readonly string[]): Promise<number> {
  return runAtSite(parseArgs({ args: [...args], options: { programs } }).values.programs, runCompose);
}

async function runAtSite(downloads: string, steps: (site: Site) => Promise<void>): Promise<number> {
  const whyNot = whyNoMachines();
  if (whyNot !== undefined) {
    console.error(`this test ${whyNot}`);
    return 2;
  }
  const folder = await makeTemporaryFolder();
  const site = await Site.open(resolve(downloads), folder.path);
  const interrupted = ['SIGINT', 'SIGTERM'].map(async (signal) => {
    await once(process, signal);
    throw new Error(`interrupted by ${signal}`);
  });
  try {
    await Promise.race([steps(site), ...interrupted]).finally(() => site[Symbol.asyncDispose]());
  } catch (error) {
    say(`failed: ${String(error)}\nthe files and journals of the machines are in ${folder.path}`);
    // An interrupted step may still poll.
    process.exit(1);
  }
  await folder[Symbol.asyncDispose]();
  say('passed');
  return 0;
}

function whyNoMachines(): string | undefined {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'needs Linux and root';
  if (listHierarchies().length === 0) return 'needs cgroups v1: boot with systemd.unified_cgroup_hierarchy=0';
  const isMissing = ['mmdebstrap', 'ip', 'git'].some(
    (program) => spawnSync(program, ['--version']).error !== undefined,
  );
  return isMissing ? 'needs the Debian packages mmdebstrap, iproute2 and git' : undefined;
}
