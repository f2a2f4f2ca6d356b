/** A fourth node joins three and leaves again, while clients read and write. */
import { askNode, type LocalNode } from '@kv/local-cluster';
import type { Phase } from '../load/load.ts';
import { type MovedCopies, PlanWatch } from './plan-watch.ts';
import { type Checked, type EventOptions, underLoad } from './under-load.ts';

export interface Move extends Phase, MovedCopies {
  /** Copies that nodes really began, by their own count. A copy that began anew counts twice. */
  readonly takenCopies: number;
}

export interface Elastic extends Checked {
  readonly before: Phase;
  readonly joining: Move;
  readonly between: Phase;
  readonly leaving: Move;
}

export function runElastic(options: EventOptions): Promise<Elastic> {
  const { say, signal } = options;
  return underLoad(options, async ({ cluster, load, phase }) => {
    using watched = new PlanWatch(cluster.node(1).address, signal);
    load.start();
    const before = await phase('three nodes');
    say('a fourth node joins');
    const founders = cluster.nodes;
    const fourth = await cluster.join();
    await watched.until(4);
    const joining = { ...load.endPhase(), ...watched.take(), takenCopies: await copiesTakenBy(cluster.nodes) };
    const takenBefore = await copiesTakenBy(founders);
    const between = await phase('four nodes');
    say('the fourth node leaves');
    await Promise.all([cluster.leave(fourth.number), watched.until(3)]);
    await load.stop();
    const leaving = {
      ...load.endPhase(),
      ...watched.take(),
      takenCopies: (await copiesTakenBy(founders)) - takenBefore,
    };
    return { before, joining, between, leaving };
  });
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
