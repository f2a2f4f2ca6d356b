/**
 * Explains why a rebalance makes no progress. Any member can derive this from the topology and its view of the other
 * members.
 */
import type { MoveStep, MovingRange } from '@kv/wire';
import { type HealthOf, remedyFor } from '../../cluster/health/remedy.ts';
import { emptyElastic } from '../../cluster/topology/next-ring.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { votersOf } from '../../cluster/topology/voters.ts';

/** A rebalance, or one step of it, counts as stalled after this long without progress. */
export const stalledAfterMs = 30_000;

export interface StallFacts {
  readonly isUp: (member: string) => boolean;
  readonly healthOf: HealthOf;
  /** The names of unreachable members that take part in a move. */
  readonly waitingFor: readonly string[];
  readonly waitingForRoom?: { readonly because: string } | undefined;
  /** Why this member's own part of the range's step fails, if it does. */
  readonly failureOf: (range: MovingRange) => string | undefined;
}

/** Returns the first cause that applies. A cause that stops all steps comes before one that stops a single step. */
export function explainStall(topology: PlacedTopology, facts: StallFacts): string {
  const { state } = topology;
  const { elastic = emptyElastic, members, owners } = state;
  const { isUp, healthOf, waitingFor } = facts;
  const short = votersOf(state).find((voters) => 2 * voters.filter(isUp).length <= voters.length);
  if (short !== undefined) {
    const silent = short.filter((voter) => !isUp(voter)).map((voter) => topology.member(voter)?.name ?? voter);
    return `a majority of the voters must agree on each step, but there is no answer from ${silent.join(', ')}`;
  }
  if (waitingFor.length > 0) {
    const awaited = members.filter(({ name }) => waitingFor.includes(name));
    return `there is no answer from ${waitingFor.join(', ')}: ${remedyFor(awaited, healthOf)}, or replace or remove them`;
  }
  if (facts.waitingForRoom !== undefined) return facts.waitingForRoom.because;
  if (elastic.moving.length > 0) return explainSteps(topology, facts);
  const [leaver = 0] = elastic.leaving.toSorted((a, b) => Number(owners.includes(b)) - Number(owners.includes(a)));
  const { id = '', name = '' } = members[leaver] ?? {};
  if (owners.includes(leaver)) {
    return `too few nodes would hold the replicas without ${name}: add a server, or lower the number of replicas`;
  }
  if (!isUp(id)) {
    const advice = `${remedyFor([{ id, name }], healthOf)}, or remove it`;
    return `${name} may still keep hints for other nodes, and does not answer: ${advice}`;
  }
  if (state.voters.includes(id)) return `${name} is a voter, and too few other nodes answer to replace it as a voter`;
  const hints = `${name} is still handing over the hints that it keeps for other nodes`;
  if (state.journals === undefined) return hints;
  const silent = members.filter((member) => !isUp(member.id)).map((member) => member.name);
  const cause =
    silent.length > 0
      ? `there is no answer from ${silent.join(', ')}`
      : 'if this fails, it logs journal-handover-failed';
  return `${hints}, or its journals: ${cause}`;
}

function explainSteps(topology: PlacedTopology, { isUp, failureOf }: StallFacts): string {
  const { elastic = emptyElastic, members } = topology.state;
  const namesOf = (indexes: readonly number[]): string => indexes.flatMap((at) => members[at]?.name ?? []).join(', ');
  const steps = elastic.moving.filter((range): range is MovingRange & { step: MoveStep } => range.step !== undefined);
  const range = steps.find((each) => failureOf(each) !== undefined) ?? steps[0];
  const silent = members.filter(({ id }) => !isUp(id)).map(({ name }) => name);
  const failure = range && failureOf(range);
  if (range === undefined || (failure === undefined && silent.length > 0)) {
    return `too few owners of the ranges that move can answer: there is no answer from ${silent.join(', ')}`;
  }
  const { from, to } = range.step;
  const receivers = namesOf(to === undefined ? range.owners : [to]);
  const source = from === undefined ? 'the other owners' : namesOf([from]);
  const what = `partition ${range.partition} of keyspace ${topology.keyspaceById(range.keyspaceId)?.name}`;
  const cause = failure ?? `if this fails, the event move-stalled in the log of ${receivers} has the cause`;
  return `${what} is still being copied from ${source} to ${receivers}: ${cause}`;
}
