/**
 * Builds requests and plans for the rarely used paths to a register. The objects have the same shapes as on the hot path, so
 * that V8 need not recompile.
 */
import { majority } from '@kv/quorum';
import { partitioningOf } from '../../base/partitioning.ts';
import type { RecordKey } from '../../base/range.ts';
import { receiverIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { knownKeyspace, type RequestPlan } from '../request/request-plan.ts';
import type { StrongRequest } from './dependencies.ts';

/** Returns the request with this plan. Its fields have the order of `KeyspaceRegisters.requestFor`. */
export function withPlan(request: Omit<StrongRequest, 'plan'>, plan: RequestPlan): StrongRequest {
  const { keyspaceId, planAgain, startedAt, deadline, nowMs, origin, refused, forwardedBy } = request;
  return { keyspaceId, plan, planAgain, startedAt, deadline, nowMs, origin, refused, forwardedBy };
}

/**
 * Plans a round among the present owners of a key, in the order of the ring. Its fields have the order of `PartitionPlans.ofRequest`.
 * @throws RequestError UNKNOWN_KEYSPACE
 */
export function planOfRound(topology: PlacedTopology, requested: RecordKey): RequestPlan {
  const recordKey = partitioningOf(topology.state).renumbered(requested);
  const keyspace = knownKeyspace(topology, recordKey.keyspaceId);
  const replicas = topology.owners(keyspace, recordKey.partition);
  return {
    replicas,
    epoch: topology.epoch,
    down: [],
    fallbacks: undefined,
    machineOf: undefined,
    coordinator: undefined,
    receiver: receiverIn(topology, recordKey),
    remoteGroups: undefined,
    needed: majority(replicas.length),
    others: undefined,
    inEach: undefined,
    sloppy: false,
    keyspace,
    recordKey,
    askFirst: undefined,
    isForWatch: undefined,
    canFailOver: undefined,
    isPaged: undefined,
  } satisfies Required<RequestPlan>;
}
