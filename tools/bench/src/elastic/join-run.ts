/** A fourth node joins three that have no clients. Then a bare program streams the files that the new node has. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { listFiles } from '../measurement/directory.ts';
import { PlanWatch } from './plan-watch.ts';
import { processorSeconds, untilQuiet } from './quiet.ts';
import { type Streamed, streamFiles } from './stream-files.ts';
import type { TestBed } from './test-bed.ts';
import { type BedRequest, withTestBed } from './under-load.ts';

/** Processor time is in seconds, over all threads and with the kernel's work for them. */
interface JoinCost {
  /** From the start of the new node until no copy moves any more. */
  readonly seconds: number;
  /** The same from the moment at which the new node listens. */
  readonly moveSeconds: number;
  /** Processor time of the three old nodes in that time. */
  readonly giversSeconds: number;
  /** Processor time of the new node, with its start, and with the flushes and compactions that follow the join. */
  readonly receiverSeconds: number;
  /** Processor time in which the old nodes then free the room of the copies that they gave, less that of idle nodes. */
  readonly cleanupSeconds: number;
}

export interface Join extends JoinCost {
  /** Processor time of all four nodes for a join without data. */
  readonly emptySeconds: number;
  /** The run of the bare program with the median processor time. */
  readonly streamed: Streamed;
}

const streamRuns = 3;
const dataFile = /\.(run|values|log)$/;

export async function runJoin(request: BedRequest, data: string): Promise<Join> {
  const { say, signal } = request;
  const empty = await withTestBed({ ...request, values: 0 }, join(data, 'empty'), (bed) => joinOnce(bed, request));
  const { cost, files } = await withTestBed(request, join(data, 'cluster'), (bed) => joinOnce(bed, request));
  say('streaming the files of the fourth node');
  const streamed = await streamSeveralTimes(files, join(data, 'streamed'), signal);
  return { ...cost, emptySeconds: empty.cost.giversSeconds + empty.cost.receiverSeconds, streamed };
}

/** `files` are the data files of the new node. */
async function joinOnce({ cluster, load }: TestBed, { say, signal }: BedRequest) {
  const givers = cluster.nodes;
  say('writing the values');
  await load.fill();
  say('waiting for compactions');
  await untilQuiet(givers, signal);

  say('a fourth node joins');
  using watched = new PlanWatch(cluster.node(1).address, signal);
  const [startedAt, before] = [performance.now(), processorSeconds(givers)];
  const receiver = await cluster.join();
  const listensAt = performance.now();
  await watched.until(4);
  const [endedAt, after] = [performance.now(), processorSeconds(givers)];
  say('waiting for compactions');
  await untilQuiet([receiver], signal);
  const receiverSeconds = processorSeconds([receiver]);
  const idleShare = await untilQuiet(givers, signal);
  const idleSeconds = (idleShare * (performance.now() - endedAt)) / 1000;
  const cleanupSeconds = Math.max(0, processorSeconds(givers) - after - idleSeconds);
  await cluster.stop();

  const files = listFiles(join(cluster.data, receiver.name)).filter((path) => dataFile.test(path));
  const seconds = (endedAt - startedAt) / 1000;
  const moveSeconds = (endedAt - listensAt) / 1000;
  return { cost: { seconds, moveSeconds, giversSeconds: after - before, receiverSeconds, cleanupSeconds }, files };
}

async function streamSeveralTimes(files: readonly string[], to: string, signal: AbortSignal): Promise<Streamed> {
  const runs: Streamed[] = [];
  while (runs.length < streamRuns) {
    runs.push(await streamFiles(files, to, signal));
    rmSync(to, { recursive: true });
  }
  return runs.sort((a, b) => a.processorSeconds - b.processorSeconds)[(streamRuns - 1) / 2] as Streamed;
}
