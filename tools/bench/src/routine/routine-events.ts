/** The events of the suite `routine`. */
import { join } from 'node:path';
import type { LocalCluster, LocalNode } from '@kv/local-cluster';
import { PlanWatch } from '../elastic/plan-watch.ts';

/** They run in this order, so that each but the leave begins with three nodes. */
export const eventNames = ['calm', 'backup', 'catch-up', 'join', 'leave'] as const;
export type EventName = (typeof eventNames)[number];

export interface Stage {
  readonly cluster: LocalCluster;
  readonly folder: string;
  readonly calmSeconds: number;
  /** A node is dead for so long before it catches up. */
  readonly awaySeconds: number;
  readonly slowdown: number;
  readonly signal: AbortSignal;
  /** Waits for seconds of the slow clock. */
  readonly wait: (seconds: number) => Promise<void>;
  /** Runs the load for real seconds, and does not measure it. */
  readonly load: (seconds: number) => Promise<unknown>;
  readonly kv: (...args: string[]) => Promise<unknown>;
}

export interface RoutineEvent {
  /** Runs in real time, and is not measured. */
  readonly prepare?: (stage: Stage) => Promise<unknown>;
  /** Runs in slow time, under the load. */
  readonly run: (stage: Stage) => Promise<unknown>;
}

/** Each answer takes time from a node's main thread. */
const pollSeconds = 0.25;

export const events: Readonly<Record<EventName, RoutineEvent>> = {
  calm: {
    // Cold nodes would raise the p99 in calm, and so flatter every event.
    prepare: ({ load, calmSeconds }) => load(calmSeconds),
    run: ({ wait, calmSeconds }) => wait(calmSeconds),
  },
  backup: { run: ({ kv, folder }) => kv('backup', '--to', join(folder, 'backup')) },
  'catch-up': {
    async prepare({ cluster, load, awaySeconds }) {
      cluster.node(3).kill('SIGKILL');
      await load(awaySeconds);
    },
    async run({ cluster, wait }) {
      await cluster.node(3).start();
      while (!(await hasCaughtUp(cluster.node(3)))) await wait(pollSeconds);
    },
  },
  join: { run: joinFourth },
  leave: {
    prepare: async (stage) => stage.cluster.nodes.length === 4 || joinFourth(stage),
    run: (stage) => Promise.all([stage.cluster.leave(4), untilMoved(stage, 3)]),
  },
};

async function hasCaughtUp({ address }: LocalNode): Promise<boolean> {
  const answer = await fetch(`http://${address}/readyz?caught-up`);
  await answer.body?.cancel();
  return answer.ok;
}

async function joinFourth(stage: Stage): Promise<void> {
  await stage.cluster.join();
  await untilMoved(stage, 4);
}

function untilMoved({ cluster, slowdown, signal }: Stage, members: number): Promise<void> {
  return new PlanWatch(cluster.node(1).address, signal, pollSeconds * slowdown * 1000).until(members);
}
