/** `npm run bench -- cluster`: measures three nodes of the store beside other systems. */
import { UsageError } from '../command-line.ts';
import { describePlatform } from '../measurement/platform.ts';
import type { Progress } from '../progress.ts';
import { describeSetting } from '../report/describe.ts';
import type { Suite } from '../suite.ts';
import { type ClusterArguments, parseClusterArguments, usage } from './cluster-arguments.ts';
import { findInstalled, findSkipped } from './installed.ts';
import { type ClusterReport, makeReport } from './report/cluster-report.ts';
import { describeTable, printConclusion } from './report/print-report.ts';
import { type CampaignListener, runCampaign } from './run/campaign.ts';

export const clusterSuite: Suite<ClusterArguments, ClusterReport> = {
  usage,
  parse: parseClusterArguments,
  measure,
  print: printConclusion,
  isWhole: ({ failures, missing, skipped }) =>
    failures.length === 0 && ![...missing, ...skipped].some(({ wanted }) => wanted),
};

async function measure(args: ClusterArguments, progress: Progress, signal: AbortSignal): Promise<ClusterReport> {
  const started = performance.now();
  const startedAt = new Date().toISOString();
  const platform = describePlatform(args.data);
  if (platform.fileSystem.inMemory) {
    throw new UsageError(`${args.data} is in memory, where nothing is durable: name a --data DIR`);
  }
  const { engines, versions, missing } = findInstalled(args.engines, args.namedEngines);
  const skipped = findSkipped(args.workloads, args.namedWorkloads);
  const workloads = args.workloads.filter(({ name }) => !skipped.some(({ workload }) => workload === name));
  const { quick, memoryBudgetMib } = args;
  const facts = { quick, startedAt, seconds: 0, platform, versions, memoryBudgetMib, missing, skipped };
  progress.print(describeSetting(facts));
  const listener: CampaignListener = {
    say: (text) => progress.say(text),
    measured: (table, soFar) => progress.print(describeTable(makeReport(facts, soFar), table)),
  };
  const campaign = await runCampaign({ ...args, engines, workloads }, listener, signal);
  return makeReport({ ...facts, seconds: (performance.now() - started) / 1000 }, campaign);
}
