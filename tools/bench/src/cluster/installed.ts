/** Which of the systems can be measured here, in which version, and what installs the others. */
import { packageVersion } from '../measurement/package-version.ts';
import type { EngineName } from './engines.ts';
import { findProgram, programVersion } from './servers/programs.ts';
import type { Workload } from './workloads/workload.ts';

export interface Missing {
  readonly engine: EngineName;
  /** The command that installs it. */
  readonly install: string;
  /** It was asked for by its name. */
  readonly wanted: boolean;
}

/** A workload that needs a program which is not installed. */
export interface Skipped extends Omit<Missing, 'engine'> {
  readonly workload: string;
}

export interface Installed {
  readonly engines: readonly EngineName[];
  readonly versions: Readonly<Partial<Record<EngineName, string>>>;
  readonly missing: readonly Missing[];
}

const peers: Readonly<
  Partial<Record<EngineName, { readonly program: string; readonly client: string; readonly install: string }>>
> = {
  etcd: { program: 'etcd', client: 'etcd3', install: 'apt-get install etcd-server' },
  valkey: { program: 'valkey-server', client: 'ioredis', install: 'conda install --channel conda-forge valkey-server' },
  mongodb: { program: 'mongod', client: 'mongodb', install: 'conda install --channel conda-forge mongodb' },
  postgres: { program: 'postgres', client: 'pg', install: 'conda install --channel conda-forge postgresql' },
};

const installs = { cc: 'apt-get install gcc (on Linux only)', wrk: 'apt-get install wrk' } as const;

export function findInstalled(asked: readonly EngineName[], wanted: readonly EngineName[]): Installed {
  const engines: EngineName[] = [];
  const missing: Missing[] = [];
  const versions: Partial<Record<EngineName, string>> = {};
  for (const engine of asked) {
    const peer = peers[engine];
    const path = peer && findProgram(peer.program);
    if (peer !== undefined && path === undefined) {
      missing.push({ engine, install: peer.install, wanted: wanted.includes(engine) });
      continue;
    }
    engines.push(engine);
    if (engine === 'ours') versions[engine] = packageVersion('@kv/client-sdk');
    if (engine === 'hono') versions[engine] = packageVersion('hono');
    if (peer && path) versions[engine] = `${programVersion(path)} with ${peer.client} ${packageVersion(peer.client)}`;
  }
  return { engines, versions, missing };
}

/** @param wanted the workloads that the user named */
export function findSkipped(workloads: readonly Workload[], wanted: readonly string[]): Skipped[] {
  return workloads.flatMap(({ name, program }) =>
    program === undefined || canRun(program)
      ? []
      : [{ workload: name, install: installs[program], wanted: wanted.includes(name) }],
  );
}

/** The compiler is needed for the slow disk, which works only on Linux. */
export function canRun(program: keyof typeof installs): boolean {
  return findProgram(program) !== undefined && (program !== 'cc' || process.platform === 'linux');
}
