/** The inputs of the rules for a group of members that share their load: a whole cluster, or one data centre. */
import type { Demand } from './demand.ts';
import { figures, ofAll } from './describe.ts';
import { type History, sumOf } from './history.ts';
import type { Delays } from './move-cost.ts';
import type { Bounds, Measure, Settled } from './options.ts';
import type { Placement } from './placement.ts';
import type { Decision, Situation } from './situation.ts';
import type { Targets } from './targets.ts';

export interface Group {
  readonly options: Settled;
  readonly targets: Targets;
  readonly situation: Situation;
  readonly history: History;
  readonly demand: Demand;
  readonly placement: Placement;
  readonly delays: Delays;
  readonly slotMs: number;
  /** True if the loads have `bytes`. */
  readonly knowsData: boolean;
  /** The live members that stay, and the servers that are starting. */
  readonly members: number;
  /** True if no replicas move and no server is starting, so the figures of single members say what they need. */
  readonly isSettled: boolean;
}

/** Counts the live members that stay, and the servers that are starting. */
export function plannedMembers({ loads, starting = 0 }: Situation): number {
  return sumOf(loads, ({ leaving }) => (leaving === undefined ? 1 : 0)) + starting;
}

/** Describes the change that is in progress, if there is one. */
export function describeChange({ loads, starting = 0, isMoving = false }: Situation): string | undefined {
  if (starting > 0)
    return starting === 1 ? '1 wanted server has not joined yet' : `${starting} wanted servers have not joined yet`;
  const leaver = loads.find(({ leaving }) => leaving !== undefined);
  if (leaver !== undefined) return `${leaver.name ?? 'a node'} leaves`;
  return isMoving ? 'replicas move' : undefined;
}

export function boundsOf(options: Bounds, { bounds = options, copies = 1 }: Situation): Bounds {
  const minMembers = Math.max(bounds.minMembers, copies);
  return { minMembers, maxMembers: Math.max(bounds.maxMembers, minMembers) };
}

export function describeAverage({ targets, options }: Group, measure: Measure, utilisation: number): string {
  const [figure, place] = [figures[measure], utilisation > 1 ? 'above' : 'within'];
  const average = ofAll[measure](figure(targets.valueAt(measure, utilisation)));
  return `${average}, ${place} the target of ${figure(options[measure])}`;
}

/** Here `members` does not count members that are down. A member whose leave is cancelled needs no vacancy. */
export function withinVacancies(decision: Decision, { loads, vacancies }: Situation): Decision {
  if (vacancies === undefined) return decision;
  const members = loads.filter(({ leaving }) => leaving !== 'manual').length + vacancies;
  if (decision.members <= members) return decision;
  const limit = vacancies === 0 ? 'no more nodes' : `only ${vacancies} more`;
  const because = `${decision.because}, but the cluster can take ${limit}`;
  return { members, rule: 'bounds', because, needed: decision.needed ?? decision.members };
}
