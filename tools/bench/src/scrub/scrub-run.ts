/** Measures puts and cold gets on the same data, in turns with and without a scrub. */
import { join } from 'node:path';
import { type LaunchedNode, LocalCluster } from '@kv/local-cluster';
import { OurClient } from '../cluster/clients/ours.ts';
import { runWork } from '../cluster/run/measure.ts';
import { keyOf, Records } from '../cluster/workloads/records.ts';
import { storeRecords } from '../cluster/workloads/store-records.ts';
import { manyCallers } from '../cluster/workloads/workload.ts';
import { withFolder } from '../measurement/directory.ts';
import { Random } from '../measurement/random.ts';
import { createSlowDisk, delayReads, readDelayMs } from '../measurement/slow-disk.ts';
import { type Sample, type Workload, workloads } from './scrub-report.ts';

export interface ScrubRequest {
  /** How many megabytes each node gets. */
  readonly megabytes: number;
  readonly memoryBudgetMib: number;
  readonly seconds: number;
  readonly rounds: number;
  /** The nodes get a new folder in this one. */
  readonly data: string;
}

const valueBytes = 10_000;

/** However it ends, the nodes and their data are gone before this resolves or rejects. */
export function runScrub(request: ScrubRequest, say: (text: string) => void, signal: AbortSignal): Promise<Sample[]> {
  const { megabytes, memoryBudgetMib, rounds, seconds } = request;
  const keys = (megabytes * 1e6) / valueBytes;
  const values = new Records(1, valueBytes);
  const random = new Random(1);
  return withFolder(request.data, async (folder) => {
    const disks = [1, 2, 3].map((number) => createSlowDisk(folder, `disk-${number}`));
    for (const disk of disks) delayReads(disk, readDelayMs);

    /** Starts the nodes anew, so that both sides of a round begin alike. */
    const withNodes = async (scrubs: boolean, use: (client: OurClient, addresses: string[]) => Promise<void>) => {
      // With so short an interval, one pass follows the other at the highest rate that a busy node allows.
      const options = { KV_MEMORY_BUDGET: String(memoryBudgetMib), KV_SCRUB_INTERVAL: scrubs ? '1s' : 'off' };
      const launch = ({ number }: LaunchedNode) => ({ environment: { ...options, ...disks[number - 1]?.environment } });
      const data = join(folder, 'data');
      await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data, signal, launch });
      await cluster.waitReady();
      const addresses = cluster.nodes.map(({ address }) => address);
      const client = await OurClient.open(addresses);
      await use(client, addresses).finally(() => client.close());
    };

    const workOf = (workload: Workload, client: OurClient) => ({
      async operate(caller: number): Promise<unknown> {
        const key = keyOf(random.below(keys));
        if (workload === 'put') return client.put(caller, key, values.anyValue());
        const value = await client.get(caller, key, 'one');
        if (value?.length !== valueBytes) throw new Error(`${key} had ${value?.length ?? 'no'} bytes`);
        return value;
      },
    });

    say(`loading ${keys} values`);
    await withNodes(false, (client) => storeRecords(client, values, 0, keys));
    const samples: Sample[] = [];
    for (let round = 0; round < rounds; round += 1) {
      // Puts change the files, so neither side may always come first.
      for (const scrubs of round % 2 === 0 ? [false, true] : [true, false]) {
        await withNodes(scrubs, async (client, addresses) => {
          for (const workload of workloads) {
            signal.throwIfAborted();
            say(`round ${round + 1} of ${rounds}: ${workload} ${scrubs ? 'with' : 'without'} a scrub`);
            const work = workOf(workload, client);
            // This run is not measured: it fills the caches, and the code is compiled.
            await runWork(work, manyCallers, seconds);
            const before = await Promise.all(addresses.map(readScrubbedBytes));
            const speed = await runWork(work, manyCallers, seconds);
            const after = await Promise.all(addresses.map(readScrubbedBytes));
            const scrubRate = Math.min(...after.map((bytes, at) => bytes - (before[at] ?? 0))) / speed.seconds;
            samples.push({ round, workload, scrubs, opsPerSecond: speed.opsPerSecond, scrubRate });
          }
        });
      }
    }
    return samples;
  });
}

async function readScrubbedBytes(address: string): Promise<number> {
  const answer = await fetch(`http://${address}/v1/cluster/status`);
  const { counters } = (await answer.json()) as { readonly counters: { readonly scrubbedBytes: number } };
  return counters.scrubbedBytes;
}
