/**
 * Measures one system at a time: starts its nodes, lets the clients do every workload, ends the nodes. Each round begins
 * with another system. Only ours with TLS and ours without run at the same time, and are measured by turns: they differ so little
 * that what else the machine does would decide. Whatever was started is gone when this ends, and so is its data.
 */
import type { Failure as FailureOf, Sample as SampleOf } from '../../report/samples.ts';
import { runChild } from '../../run/run-child.ts';
import type { EngineName } from '../engines.ts';
import { nodeProgram } from '../servers/checkout.ts';
import { withServers } from '../servers/with-servers.ts';
import { coldDataFor } from './cold-data.ts';
import type { Effort, Job, JobMessage, Measurement, System } from './job.ts';
import { type PlanRequest, planTables, type Step, type Table } from './plan.ts';

export type Sample = SampleOf<EngineName, Measurement>;
export type Failure = FailureOf<EngineName>;

export interface CampaignRequest extends PlanRequest {
  readonly effort: Effort;
  /** The cache of each member of MongoDB, and the memory budget of each of our nodes except in cold workloads. */
  readonly memoryBudgetMib: number;
  /** Where the data goes, in a folder of its own. */
  readonly data: string;
  readonly profiles?: string | undefined;
  /** The built checkout of the engine `baseline`. */
  readonly baseline?: string | undefined;
}

export interface Campaign {
  readonly samples: Sample[];
  readonly failures: Failure[];
}

export interface CampaignListener {
  /** Hears what has begun. */
  say(text: string): void;
  /** Hears that all rounds of a table are measured. */
  measured(table: Table, soFar: Campaign): void;
}

const clientProcess = new URL('./client-process', import.meta.url);

export async function runCampaign(
  request: CampaignRequest,
  listener: CampaignListener,
  signal: AbortSignal,
): Promise<Campaign> {
  const campaign: Campaign = { samples: [], failures: [] };
  const say = (text: string): void => listener.say(text);
  for (const { steps, ...table } of planTables(request)) {
    for (const step of steps) await runStep({ ...table, ...step }, { request, campaign, say, signal });
    listener.measured(table, campaign);
  }
  return campaign;
}

interface Surroundings {
  readonly request: CampaignRequest;
  readonly campaign: Campaign;
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
}

async function runStep(step: Step & Table, { request, campaign, say, signal }: Surroundings): Promise<void> {
  const { engines, valueBytes, round, rounds, tls, cold } = step;
  const left = new Set(step.workloads);
  const fail = (workload: string, message: string): void => {
    campaign.failures.push(...engines.map((engine) => ({ workload, engine, valueBytes, message })));
  };
  const hear = (message: JobMessage): void => {
    const { workload } = message;
    if (message.type === 'begun') {
      return say(`${workload}, ${valueBytes} bytes, ${engines.join(' and ')}, round ${round}`);
    }
    left.delete(workload);
    if (message.type === 'failed') return fail(workload, message.message);
    // Each turn counts as a round of its own: those that are compared followed each other at once.
    for (const { engine, turn, measurement } of message.turns) {
      campaign.samples.push({ workload, engine, valueBytes, round: round + turn * request.rounds, measurement });
    }
  };
  const { data, profiles, quick = false } = request;
  const isOurs = engines.includes('ours');
  // The other systems have less code to compile.
  const runInSeconds = request.effort.runInSeconds / (quick && !isOurs ? 4 : 1);
  const coldData = cold ? coldDataFor(request.memoryBudgetMib) : undefined;
  const records = coldData?.documents ?? request.effort.records;
  const memoryBudgetMib = coldData && isOurs ? coldData.ourBudgetMib : request.memoryBudgetMib;
  const effort = { ...request.effort, runInSeconds, records };
  const profiled = isOurs && profiles ? ['--cpu-prof', `--cpu-prof-dir=${profiles}/client`] : [];
  const drive = ([engine, ...others]: readonly EngineName[], systems: readonly System[]): Promise<string> => {
    if (engine === undefined) {
      const job: Job = { systems, valueBytes, workloads: step.workloads, effort, rounds };
      return runChild(clientProcess, job, hear, signal, profiled);
    }
    const isSecured = tls && engine === 'ours';
    say(`${engine} starts${isSecured ? ' with TLS' : ''}`);
    const folder = profiles && (engine === 'plain' || engine === 'baseline') ? `${profiles}/${engine}` : profiles;
    const checkout = engine === 'baseline' ? request.baseline : undefined;
    const program = checkout && nodeProgram(checkout);
    const options = { data, program, profiles: folder, signal, tls: isSecured, memoryBudgetMib, slowDisk: cold };
    return withServers(engine, options, ({ addresses, redisAddresses, access, pids, heapFolder }, disk) => {
      return drive(others, [
        ...systems,
        { engine, checkout, addresses, redisAddresses, access, pids, heapFolder, disk },
      ]);
    });
  };
  const reason = await drive(engines, []).then(
    (ended) => `the process with the clients ended: ${ended}`,
    (error: unknown) => {
      // One system that does not start must not cost the figures of the others.
      if (signal.aborted) throw error;
      return error instanceof Error ? error.message : String(error);
    },
  );
  for (const workload of left) fail(workload, reason);
}
