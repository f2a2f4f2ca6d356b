/** Tells what changed between two looks at the cluster. */
import type { Plan } from '../api/types.ts';
import { formatCount } from '../base/format.ts';
import type { Tone } from './health.ts';
import { type Member, type MemberState, sumOf } from './members.ts';

export interface ClusterEvent {
  readonly atMs: number;
  readonly tone: Tone | 'neutral';
  readonly text: string;
}

interface Look {
  readonly members: readonly Member[];
  readonly plan: Plan | undefined;
}

type Told = readonly [tone: ClusterEvent['tone'], text: string];

const memberEvents: Readonly<Record<MemberState, Told>> = {
  up: ['good', 'is up'],
  silent: ['warning', 'does not answer'],
  suspect: ['warning', 'is suspected to be down'],
  'stepped-back': ['bad', 'has stepped back: it serves no requests, because its disk does not work'],
  down: ['bad', 'is believed down'],
};

const planEvents: Readonly<Record<Plan['state'], Told>> = {
  moving: ['neutral', 'Replicas move to their new owners'],
  paused: ['warning', 'The rebalance is paused'],
  still: ['good', 'All replicas are in place'],
};

export function eventsBetween(before: Look, after: Look, atMs: number): ClusterEvent[] {
  const told: Told[] = [];
  for (const { id, name, state, hasSteppedBack } of after.members) {
    const earlier = before.members.find((member) => member.id === id);
    if (earlier === undefined) told.push(['good', `${name} has joined`]);
    else if (hasSteppedBack && state === 'up') told.push(['good', `${name} has returned by itself`]);
    else if (earlier.state !== state) told.push([memberEvents[state][0], `${name} ${memberEvents[state][1]}`]);
  }
  for (const { id, name, state } of before.members) {
    if (after.members.some((member) => member.id === id)) continue;
    const wasDown = state === 'down' || state === 'stepped-back';
    told.push(['neutral', wasDown ? `${name} was removed, and the others restore its replicas` : `${name} has left`]);
  }
  const [hadHints, hasHints] = [before, after].map(({ members }) => sumOf(members, ({ hints }) => hints.count) > 0);
  if (hasHints && !hadHints) told.push(['neutral', 'Nodes keep hints for an owner that missed writes']);
  // A member that does not report may still keep some.
  if (hadHints && !hasHints && after.members.every(({ figures }) => figures))
    told.push(['good', 'All hints are handed over']);
  const [had, has] = [before.plan?.partitions, after.plan?.partitions];
  if (had !== undefined && has !== undefined && has > had)
    told.push(['neutral', `The ${formatCount(had)} partitions have split into ${formatCount(has)}`]);
  if (before.plan && after.plan && before.plan.state !== after.plan.state) told.push(planEvents[after.plan.state]);
  return told.map(([tone, text]) => ({ atMs, tone, text }));
}
