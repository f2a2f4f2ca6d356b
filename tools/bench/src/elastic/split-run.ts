/** The partitions of three nodes split while clients read and write. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { ElasticLoad, type LoadOptions, type Phase } from './elastic-load.ts';
import { untilQuiet } from './quiet.ts';

export interface SplitOptions extends LoadOptions {
  /** The length of each phase, and of the warm-up before them. */
  readonly phaseSeconds: number;
  /** A new folder, which the caller removes. */
  readonly data: string;
  readonly say: (what: string) => void;
  readonly signal: AbortSignal;
}

export interface Split {
  readonly before: Phase;
  /** Begins with the request for the split. */
  readonly splitting: Phase;
  /** Shows whether the work of the split has outlasted its phase. */
  readonly after: Phase;
  /** See {@link ElasticLoad}. */
  readonly staleReads: number;
  /** Keys that have less than was acknowledged at the end. */
  readonly lost: number;
}

export async function runSplit(options: SplitOptions): Promise<Split> {
  const { data, phaseSeconds, say, signal } = options;
  const environment = { KV_MEMORY_BUDGET: String(usualMemoryBudgetMib) };
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data, environment, signal });
  await cluster.waitReady();
  await using client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
  const load = new ElasticLoad(client.keyspace<Uint8Array>('default'), options);
  const phase = async (name: string): Promise<Phase> => {
    say(name);
    await delay(phaseSeconds * 1000, undefined, { signal });
    return load.endPhase();
  };

  const url = `http://${cluster.node(1).address}/v1/cluster`;
  const { partitions } = JSON.parse(await call('GET', `${url}/plan`, signal)) as { partitions: number };
  const doubled = JSON.stringify({ partitions: 2 * partitions });

  say(`writing ${options.values} values`);
  await load.fill();
  say('waiting for compactions');
  await untilQuiet(cluster.nodes, signal);
  load.start();
  try {
    await phase('warming up');
    const before = await phase('before the split');
    const [splitting] = await Promise.all([
      phase('the partitions split'),
      call('PUT', `${url}/partitions`, signal, doubled),
    ]);
    const after = await phase('after the split');
    await load.stop();
    say('reading everything back');
    const lost = await load.countLost();
    return { before, splitting, after, staleReads: load.staleReads, lost };
  } finally {
    await load.stop();
  }
}

/** It does not use `fetch`, whose first call loads and compiles so much that it would delay the measured calls of this process. */
async function call(method: string, url: string, signal: AbortSignal, body?: string): Promise<string> {
  const sent = request(url, { method, signal, agent: false }).end(body);
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  const content = await text(answer);
  if (answer.statusCode !== 200) throw new Error(`${method} ${url} failed: ${content}`);
  return content;
}
