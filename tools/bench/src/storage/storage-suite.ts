/** `npm run bench -- storage`: measures the storage engine beside its peers. */
import { UsageError } from '../command-line.ts';
import type { FileSystemFacts } from '../measurement/file-system.ts';
import { packageVersion } from '../measurement/package-version.ts';
import { formatMiB } from '../report/formatting.ts';
import type { Context, Suite } from '../suite.ts';
import { printReport } from './report/print-report.ts';
import { makeReport, type StorageReport } from './report/storage-report.ts';
import { runCampaign } from './run/campaign.ts';
import type { Step } from './run/plan.ts';
import { type StorageArguments, storageCommandLine } from './storage-arguments.ts';

const GIB = 1024 ** 3;

export const storageSuite: Suite<StorageArguments, StorageReport> = {
  name: 'storage',
  summary: 'the speed of the storage engine, beside LevelDB, LMDB and SQLite',
  commandLine: storageCommandLine,
  versions: ({ engines }) =>
    Object.fromEntries(engines.map((name) => [name, packageVersion(name === 'ours' ? '@kv/lsm-storage' : name)])),
  measure,
  print: printReport,
  isWhole: ({ failures }) => failures.length === 0,
};

async function measure(args: StorageArguments, { setting, say, signal }: Context): Promise<StorageReport> {
  const { fileSystem } = setting.platform;
  requireSpace(args, fileSystem);
  const refused = args.workloads.filter(({ durable }) => durable && fileSystem.inMemory);
  const workloads = args.workloads.filter((workload) => !refused.includes(workload));
  if (workloads.length === 0) {
    throw new UsageError(`${args.data} is in memory (${fileSystem.type}), where nothing is durable: name a --data DIR`);
  }
  const events = {
    stepBegun: (step: Step, number: number, count: number) => say(`${number}/${count} ${describeStep(step)}`),
  };
  const campaign = await runCampaign({ ...args, workloads }, args.data, events, signal);
  return makeReport({ ...setting, seconds: 0, refused: refused.map(({ name }) => name) }, campaign);
}

function describeStep({ processes, valueBytes, round }: Step): string {
  const names = [...new Set(processes.flatMap(({ tasks }) => tasks.map(({ workload }) => workload)))];
  const what = names.length === 1 ? names.join() : `${names.length} workloads`;
  return `${what}, ${valueBytes} bytes, ${processes.map(({ engine }) => engine).join(' and ')}, round ${round}`;
}

/** Sets of four engines at a time, or what `write-amplification` and `memory` write before compaction catches up. */
function requireSpace({ quick, data }: StorageArguments, { freeBytes }: FileSystemFacts): void {
  const needed = (quick ? 1 : 16) * GIB;
  if (freeBytes >= needed) return;
  throw new UsageError(
    `${data} has ${formatMiB(freeBytes)} free and ${formatMiB(needed)} are needed: name a --data DIR`,
  );
}
