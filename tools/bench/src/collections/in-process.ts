/** The store in the process, beside better-sqlite3 and Deno KV. Each measurement has a process and a folder of its own. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findProgram, programVersion } from '../cluster/servers/programs.ts';
import { withFolder } from '../measurement/directory.ts';
import { packageVersion } from '../measurement/package-version.ts';
import { alignColumns, formatNumber } from '../report/formatting.ts';
import type { Samples, StoreName } from './in-process-program.ts';
import { type Effort, medianOf, type Sample } from './workloads.ts';

export interface StoreResult extends Samples {
  readonly store: StoreName;
  readonly title: string;
  readonly durability: string;
}

interface Contender extends Omit<StoreResult, keyof Samples> {
  readonly command: readonly [program: string, ...options: string[]];
}

/** This path holds from `src/collections` and from `dist/collections`. */
const program = join(import.meta.dirname, '../../dist/collections/in-process-program.js');
const denoOptions = ['run', '--unstable-kv', '--no-config', '--no-lock', '--allow-read', '--allow-write'];

function contenders(): Contender[] {
  const command = [process.execPath] as const;
  const sqlite = `better-sqlite3 ${packageVersion('better-sqlite3')}`;
  const all: Contender[] = [
    { store: 'folder', title: 'openKv in a folder', durability: 'syncs its log before each answer', command },
    { store: 'memory', title: 'openKv in memory', durability: 'none', command },
    { store: 'sqlite', title: sqlite, durability: 'syncs its WAL before each answer (synchronous = full)', command },
  ];
  const deno = findProgram('deno');
  if (deno === undefined) return all;
  const [title, durability] = [`Deno KV ${programVersion(deno)}`, "syncs SQLite's WAL before each answer"];
  return [...all, { store: 'deno', title, durability, command: [deno, ...denoOptions] }];
}

/** The stores take turns. Deno KV is left out if `deno` is not on the PATH. */
export async function inProcess(
  data: string,
  { seconds, rounds, signal }: Omit<Effort, 'pids'>,
): Promise<StoreResult[]> {
  const all = contenders().map((contender) => ({ ...contender, runs: [] as Samples[] }));
  for (let round = 0; round < rounds; round += 1) {
    for (const { store, command, runs } of round % 2 === 0 ? all : all.toReversed()) {
      const [runtime, ...options] = command;
      const { stdout } = await withFolder(data, (folder) =>
        promisify(execFile)(runtime, [...options, program, store, folder, String(seconds)], { signal }),
      );
      runs.push(JSON.parse(stdout) as Samples);
    }
  }
  return all.map(({ store, title, durability, runs }) => {
    const of = (work: keyof Samples): Sample => medianOf(runs.map((run) => run[work]));
    return { store, title, durability, insert: of('insert'), change: of('change'), get: of('get') };
  });
}

export function describeStores(results: readonly StoreResult[]): string[] {
  if (results.length === 0) return [];
  const cells = ({ perSecond, processorUs = 0 }: Sample): string[] => [perSecond, processorUs].map(formatNumber);
  const head = ['in the process, one caller', 'durability'];
  for (const title of ['inserts/s', 'changes of two keys/s', 'gets/s']) head.push(title, 'CPU µs');
  const rows = results.map(({ title, durability, insert, change, get }) => [
    title,
    durability,
    ...[insert, change, get].flatMap(cells),
  ]);
  const missing = results.some(({ store }) => store === 'deno')
    ? []
    : ['Deno KV is left out: there is no deno on PATH'];
  return [...alignColumns([head, ...rows], 2), ...missing, ''];
}
