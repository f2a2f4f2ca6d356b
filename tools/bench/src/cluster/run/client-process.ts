/** The one process with all clients: drives the nodes of one system, or of several by turns, through its workloads. */
import { heldBytes } from '../../measurement/held-memory.ts';
import { Histogram } from '../../measurement/histogram.ts';
import { delayReads, readDelayMs } from '../../measurement/slow-disk.ts';
import { runCallers } from '../../run/effort.ts';
import type { OrderedClient } from '../clients/client.ts';
import { openBulkClient, openClient, openOrderedClient } from '../clients/open-client.ts';
import { openWatchingClient } from '../clients/watching.ts';
import { hasTarget } from '../report/cluster-targets.ts';
import { findWorkload } from '../workloads/all-workloads.ts';
import { Records } from '../workloads/records.ts';
import { storeRecords } from '../workloads/store-records.ts';
import type { Work, Workload, WorkloadContext } from '../workloads/workload.ts';
import type { Job, JobMessage, System, Turn } from './job.ts';
import { measure } from './measure.ts';
import { warmUp } from './warm-up.ts';

interface DrivenSystem extends System {
  readonly context: WorkloadContext;
}

/** Shorter: caches are cold for more of a turn. Longer: other work on the machine disturbs one system and not the other. */
const turnSeconds = 1;

/** Wide workloads have this many times the keys of the others. */
const wideFactor = 20;

let isDone = false;
process.once('message', (job: Job) => void runJob(job));
// Also without being done: a parent that is gone has nobody left to tell.
process.once('disconnect', () => process.exit(isDone ? 0 : 1));

async function runJob(job: Job): Promise<void> {
  const systems: DrivenSystem[] = [];
  for (const system of job.systems) systems.push({ ...system, context: await makeContext(job, system) });
  for (const workload of job.workloads.map(findWorkload)) {
    const { name } = workload;
    tell({ type: 'begun', workload: name });
    try {
      tell({ type: 'done', workload: name, turns: await runWorkload(job, workload, systems) });
    } catch (error) {
      const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
      tell({ type: 'failed', workload: name, message });
    }
  }
  for (const { context } of systems) await context.client.close();
  isDone = true;
  process.disconnect?.();
}

async function makeContext({ valueBytes, effort }: Job, system: System): Promise<WorkloadContext> {
  const client = await openClient(system);
  const records = new Records(effort.records, valueBytes);
  const openOrdered = (): Promise<OrderedClient> => openOrderedClient(system);
  const { runInSeconds } = effort;
  const { heapFolder, pids } = system;
  const runIn = (operate: Operate): Promise<number> =>
    runCallers(64, { operations: Number.POSITIVE_INFINITY, seconds: runInSeconds }, new Histogram(), operate);
  let stored: Promise<void> | undefined;
  const store = (): Promise<void> => (stored ??= storeRecords(client, records, 0, records.count));
  const load = async (): Promise<void> => {
    await store();
    await runIn((number, caller) =>
      number % 2 === 0
        ? client.put(caller, records.anyKey(), records.anyValue())
        : client.get(caller, records.anyKey(), 'quorum'),
    );
  };
  const loadOrdered = async (): Promise<void> => {
    const ordered = await openOrdered();
    const put = (caller: number, key: string) => ordered.strongPut(caller, key, records.anyValue());
    const once = { operations: records.count, seconds: Number.POSITIVE_INFINITY };
    await runCallers(64, once, new Histogram(), (number, caller) => put(caller, records.key(number)));
    await runIn((_, caller) => put(caller, records.anyKey()));
    await ordered.close();
  };
  let loaded: Promise<void> | undefined;
  let orderedLoaded: Promise<void> | undefined;
  return {
    addresses: system.addresses,
    redisAddresses: system.redisAddresses,
    client,
    records,
    wideKeys: wideFactor * records.count,
    runInSeconds,
    store,
    load: () => (loaded ??= load()),
    loadOrdered: () => (orderedLoaded ??= loadOrdered()),
    openOrdered,
    openBulk: (name) => openBulkClient(system, name),
    heldBytes: () => Promise.all(heapFolder === undefined ? [] : pids.map((pid) => heldBytes(heapFolder, pid))),
    openWatching: (keepsChanges) => openWatchingClient(system, keepsChanges),
  };
}

type Operate = (number: number, caller: number) => Promise<unknown>;

async function runWorkload(job: Job, workload: Workload, systems: readonly DrivenSystem[]): Promise<Turn[]> {
  const { asideSeconds, warmUpSeconds, maxWarmUps = 0, seconds: usually } = job.effort;
  const isAside = asideSeconds !== undefined && !hasTarget(workload.name, job.valueBytes);
  const seconds = isAside ? asideSeconds : usually;
  const prepared: (DrivenSystem & { readonly work: Work })[] = [];
  for (const system of systems) prepared.push({ ...system, work: await workload.prepare(system.context) });
  const { callers } = workload;
  // The data is loaded at the full speed of the disk.
  for (const { disk } of prepared) if (disk !== undefined) delayReads(disk, readDelayMs);
  for (const { work, pids, disk } of prepared) {
    const runStretch = () => measure({ pids, disks: disk ? [disk] : [] }, work, callers, warmUpSeconds);
    // Work that another program does warms itself up.
    if ('operate' in work) await warmUp(runStretch, maxWarmUps);
  }
  const turnsOfRound = systems.length === 1 ? 1 : Math.ceil(seconds / turnSeconds);
  const turns: Turn[] = [];
  for (let turn = 0; turn < turnsOfRound * job.rounds; turn += 1) {
    for (const { engine, pids, disk, work, context } of turn % 2 === 0 ? prepared : [...prepared].reverse()) {
      const measured = await measure({ pids, disks: disk ? [disk] : [] }, work, callers, seconds / turnsOfRound);
      if (measured.diskReadsPerOperation === 0) {
        throw new Error('the slow disk counted no read: the system bypasses it, or has all data in memory');
      }
      const { options = context.client.options } = work;
      const bytesPerKey = 'operate' in work ? work.bytesPerKey : undefined;
      turns.push({ engine, turn, measurement: { ...measured, options, bytesPerKey } });
    }
  }
  for (const { work } of prepared) await work.finish?.();
  return turns;
}

function tell(message: JobMessage): void {
  process.send?.(message);
}
