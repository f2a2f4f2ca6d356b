/** `npm run bench -- cluster`: measures three nodes of the store beside other systems. */
import { UsageError } from '../command-line.ts';
import type { Context, Suite } from '../suite.ts';
import { type ClusterArguments, clusterCommandLine } from './cluster-arguments.ts';
import { findInstalled, findSkipped } from './installed.ts';
import { type ClusterReport, makeReport } from './report/cluster-report.ts';
import { describeTable, printConclusion } from './report/print-report.ts';
import { type CampaignListener, runCampaign } from './run/campaign.ts';
import { versionOf } from './servers/checkout.ts';

export const clusterSuite: Suite<ClusterArguments, ClusterReport> = {
  name: 'cluster',
  summary: 'the speed of three nodes, beside etcd, Valkey, MongoDB and PostgreSQL',
  commandLine: clusterCommandLine,
  versions: ({ engines, baseline }) => ({
    ...findInstalled(engines, []).versions,
    ...(engines.includes('baseline') && baseline !== undefined && { baseline: versionOf(baseline) }),
  }),
  measure,
  print: printConclusion,
  isWhole: ({ failures, missing, skipped }) =>
    failures.length === 0 && ![...missing, ...skipped].some(({ wanted }) => wanted),
};

async function measure(args: ClusterArguments, { setting, progress, say, signal }: Context): Promise<ClusterReport> {
  if (setting.platform.fileSystem.inMemory) {
    throw new UsageError(`${args.data} is in memory, where nothing is durable: name a --data DIR`);
  }
  const { engines, missing } = findInstalled(args.engines, args.namedEngines);
  const skipped = findSkipped(args.workloads, args.namedWorkloads);
  const workloads = args.workloads.filter(({ name }) => !skipped.some(({ workload }) => workload === name));
  const facts = { ...setting, seconds: 0, memoryBudgetMib: args.memoryBudgetMib, missing, skipped };
  const listener: CampaignListener = {
    say,
    measured: (table, soFar) => progress.print(describeTable(makeReport(facts, soFar), table)),
  };
  const campaign = await runCampaign({ ...args, engines, workloads }, listener, signal);
  return makeReport(facts, campaign);
}
