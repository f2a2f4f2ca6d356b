/** A fourth node joins three and leaves again, while clients read and write. */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@kv/client-sdk';
import { askNode, LocalCluster, type LocalNode } from '@kv/local-cluster';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { ElasticLoad, type LoadOptions, type Phase } from './elastic-load.ts';
import { type MovedCopies, PlanWatch } from './plan-watch.ts';

export interface ElasticOptions extends LoadOptions {
  /** A new folder, which the caller removes. */
  readonly data: string;
  /** Of load before the node joins, and between its coming and its going. */
  readonly calmSeconds: number;
  readonly say?: (what: string) => void;
  readonly signal?: AbortSignal;
}

export interface Move extends Phase, MovedCopies {
  /** Copies that nodes really began, by their own count. A copy that began anew counts twice. */
  readonly takenCopies: number;
}

export interface Elastic {
  readonly before: Phase;
  readonly joining: Move;
  readonly between: Phase;
  readonly leaving: Move;
  /** See {@link ElasticLoad}. */
  readonly staleReads: number;
  readonly sloppyMisses: number;
  /** Keys that have less than was acknowledged at the end. */
  readonly lost: number;
}

export async function runElastic(options: ElasticOptions): Promise<Elastic> {
  const { data, calmSeconds, say = () => undefined, signal } = options;
  const folder = join(data, 'cluster');
  const environment = { KV_MEMORY_BUDGET: String(usualMemoryBudgetMib) };
  await using cluster = await LocalCluster.start({
    nodes: 3,
    port: 'free',
    data: folder,
    environment,
    ...(signal && { signal }),
  });
  await cluster.waitReady();
  await using client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
  const load = new ElasticLoad(client.keyspace<Uint8Array>('default'), options);
  using watched = new PlanWatch(cluster.node(1).address, signal);
  const calm = async (): Promise<Phase> => {
    await delay(calmSeconds * 1000, undefined, signal && { signal });
    return load.endPhase();
  };

  say(`writing ${options.values} values`);
  await load.fill();
  load.start();
  try {
    say('three nodes');
    const before = await calm();
    say('a fourth node joins');
    const founders = cluster.nodes;
    const fourth = await cluster.join();
    await watched.until(4);
    const joining = { ...load.endPhase(), ...watched.take(), takenCopies: await copiesTakenBy(cluster.nodes) };
    const takenBefore = await copiesTakenBy(founders);
    say('four nodes');
    const between = await calm();
    say('the fourth node leaves');
    await Promise.all([cluster.leave(fourth.number), watched.until(3)]);
    const leaving = {
      ...load.endPhase(),
      ...watched.take(),
      takenCopies: (await copiesTakenBy(founders)) - takenBefore,
    };
    await load.stop();
    say('reading everything back');
    const lost = await load.countLost();
    return { before, joining, between, leaving, staleReads: load.staleReads, sloppyMisses: load.sloppyMisses, lost };
  } finally {
    await load.stop();
  }
}

/** Since these nodes started. */
async function copiesTakenBy(nodes: readonly LocalNode[]): Promise<number> {
  let taken = 0;
  for (const { name, address } of nodes) {
    const status = await askNode<{ counters: { copiesTaken: number } }>(address, '/v1/cluster/status', {
      timeoutMs: 10_000,
    });
    if (status === undefined) throw new Error(`${name} does not tell its status`);
    taken += status.counters.copiesTaken;
  }
  return taken;
}
