/** Polls the cluster while the tab is visible. All views share the result, so they add no requests of their own. */
import { useRef, useState } from 'preact/hooks';
import { type Connection, hasCode } from '../api/connection.ts';
import { maySeeCluster } from '../api/rights.ts';
import type { Caller, ClusterActivity, Keyspace, Plan, Status } from '../api/types.ts';
import { pause, useIsVisible, useTask } from '../base/hooks.ts';
import { type ClusterEvent, eventsBetween } from './events.ts';
import { type Sample, sampleOf, withSample } from './history.ts';
import { type Member, membersOf } from './members.ts';

export interface Session {
  readonly connection: Connection;
  readonly caller: Caller;
}

/** The last answers. After a failed poll they stay, and `error` is set. */
export interface Cluster {
  /** Undefined before the first answer. */
  readonly keyspaces?: readonly Keyspace[];
  /** Undefined also if the caller may not see it. */
  readonly status?: Status;
  readonly activity?: ClusterActivity | undefined;
  readonly plan?: Plan | undefined;
  readonly members: readonly Member[];
  /** The samples that the page has taken itself. */
  readonly history: readonly Sample[];
  /** The newest first. */
  readonly events: readonly ClusterEvent[];
  /** The name of the node that served the page. */
  readonly home?: string | undefined;
  readonly answeredAtMs?: number;
  readonly error?: Error | undefined;
  /** How often answers came again after a failed poll. Views load again when it changes. */
  readonly returns: number;
}

const timeoutMs = 4000;
const keptEvents = 50;

/** @param wantsSamples true if the activity must have the hot keys and the slow requests */
export function useCluster(session: Session, wantsSamples: boolean): Cluster {
  const [cluster, setCluster] = useState<Cluster>({ members: [], history: [], events: [], returns: 0 });
  const latest = useRef(cluster);
  const isVisible = useIsVisible();
  useTask(
    async (signal) => {
      while (isVisible && !signal.aborted) {
        const before = latest.current;
        const after = await poll(session, before, wantsSamples, signal).catch((error: Error) => ({ ...before, error }));
        if (signal.aborted) return;
        setCluster((latest.current = after));
        // The answering node asks every member, so a large cluster is polled less often.
        await pause(after.members.length > 16 ? 2000 : 1000, signal);
      }
    },
    [session, isVisible, wantsSamples],
  );
  return cluster;
}

async function poll(
  { connection, caller }: Session,
  before: Cluster,
  wantsSamples: boolean,
  signal: AbortSignal,
): Promise<Cluster> {
  const ask = <Answer>(path: string): Promise<Answer> => connection.json(path, { signal, timeoutMs });
  if (connection.isRelayed) await connection.tryOwnNode();
  const returns = before.returns + (before.error === undefined ? 0 : 1);
  if (!maySeeCluster(caller)) {
    const { keyspaces } = await ask<{ keyspaces: Keyspace[] }>('v1/keyspaces');
    return { ...before, keyspaces, returns, answeredAtMs: Date.now(), error: undefined };
  }
  const [status, activity] = await Promise.all([
    ask<Status>('v1/cluster/status'),
    ask<ClusterActivity>(`v1/cluster/activity?samples=${wantsSamples}`).catch(unlessStarting),
  ]);
  const isSettled = before.plan?.state === 'still' && before.plan.epoch === status.epoch;
  const plan = isSettled ? before.plan : await ask<Plan>('v1/cluster/plan').catch(unlessStarting);
  const members = membersOf(status, activity, before.members);
  const nowMs = Date.now();
  const isNew = activity !== undefined && activity.atMs !== before.activity?.atMs;
  const events =
    before.status === undefined ? [] : eventsBetween({ plan: undefined, ...before }, { members, plan }, nowMs);
  return {
    ...{ status, activity, plan, members, returns, keyspaces: status.keyspaces, answeredAtMs: nowMs },
    home: connection.isRelayed ? before.home : status.name,
    history: isNew ? withSample(before.history, sampleOf(activity, members, nowMs)) : before.history,
    events: [...events.reverse(), ...before.events].slice(0, keptEvents),
  };
}

/** A node that starts has a status before it has anything else. */
function unlessStarting(error: unknown): undefined {
  if (hasCode(error, 'NOT_READY')) return undefined;
  throw error;
}
