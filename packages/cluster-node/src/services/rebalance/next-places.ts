/**
 * Decides the next step of a range whose copies are not at the members that should own it. One copy moves at a time. Only these pure
 * functions begin, continue and end a step. So several members may call them, more than once or late, without harm.
 */
import { majority } from '@kv/quorum';
import { type MoveStep, vacant } from '@kv/wire';

export interface Places {
  /** The member in each place, as its index in the topology, or `vacant`. */
  readonly owners: readonly number[];
  readonly step?: MoveStep;
}

export interface Situation {
  /** The epoch that is being computed. */
  readonly epoch: number;
  /** The members that should own the range, without duplicates. */
  readonly goal: readonly number[];
  /** Whether the member is believed alive. If no step is under way, also whether the member may take part in one more. */
  readonly isUp: (member: number) => boolean;
  /** Whether the member has been silent for so long that no step waits for it. */
  readonly isAway: (member: number) => boolean;
  /** Whether the member has reported that it did this part of the step that began in the epoch `since`. */
  readonly hasDone: (member: number, since: number, what: 'copied' | 'taken') => boolean;
  /** Whether both members are in the same data centre. Default: all members are. */
  readonly areTogether?: (one: number, other: number) => boolean;
}

/** Returns the same object if nothing can be done now. */
export function nextPlaces(places: Places, situation: Situation): Places {
  const { owners, step } = places;
  if (step === undefined) return begun(places, situation);
  if (step.phase === 'copying') return copying(places, step, situation);
  return isOver(places, situation.hasDone) ? { owners } : places;
}

/**
 * Whether the members have done their part of the present phase, so that only the next epoch is missing. When a place is dropped, every
 * remaining owner has to take the records that only this place had.
 */
export function isOver({ owners, step }: Places, hasDone: Situation['hasDone']): boolean {
  if (step === undefined) return false;
  const { kind, phase, since, to = vacant } = step;
  const takers = kind === 'drop' ? owners.filter((owner) => owner !== vacant) : [to];
  return takers.every((taker) => hasDone(taker, since, phase === 'copying' ? 'copied' : 'taken'));
}

/** Whether the range is where it should be. Its move then ends, and its owners are in the order of the ring again. */
export function isInPlace({ owners, step }: Places, goal: readonly number[]): boolean {
  return step === undefined && owners.length === goal.length && owners.every((owner) => goal.includes(owner));
}

/**
 * The places after a member was declared dead: its own place is vacant. If another member was taking this place, that member continues and
 * copies from the other owners. If the dead member had just taken a place, this place is vacant too: the member that gave it no longer owns
 * the range.
 */
export function withoutMember({ owners, step }: Places, dead: number): Places {
  const left = owners.map((owner) => (owner === dead ? vacant : owner));
  if (step === undefined || step.to === dead) return { owners: left };
  if (step.from !== dead) return { owners: left, step };
  const { from: _, ...rest } = step;
  return { owners: left, step: step.kind === 'relieve' ? { ...rest, kind: 'fill' } : rest };
}

/** Begins a step if one can begin. Vacant places are filled first. Then copies move that are at the wrong member. */
function begun(places: Places, { epoch, goal, isUp, isAway, areTogether = () => true }: Situation): Places {
  const { owners } = places;
  const missing = goal.filter((member) => !owners.includes(member) && isUp(member));
  const [to] = missing;
  const begin = (step: Pick<MoveStep, 'kind' | 'from' | 'to'>): Places => ({
    owners,
    step: { ...step, phase: 'copying', since: epoch },
  });
  const fill = (taker: number): Places =>
    canFill(owners, (member) => !isAway(member)) ? begin({ kind: 'fill', to: taker }) : places;
  if (to !== undefined && owners.includes(vacant)) return fill(to);
  const spare = owners.filter((member) => member !== vacant && !goal.includes(member));
  for (const taker of missing) {
    // A write may have been acknowledged within one data centre, and be known only there. So a member of the same one gives its place.
    const near = spare.filter((member) => areTogether(member, taker));
    const from = (near.length > 0 ? near : spare).find(isUp);
    if (from !== undefined) return begin({ kind: 'relieve', from, to: taker });
  }
  if (to !== undefined && owners.length < goal.length) return fill(to);
  return owners.length > goal.length ? dropped(places, { epoch, goal, isUp }) : places;
}

/** Drops one place, a vacant one if there is any. Every remaining owner takes part, so all of them must be up. */
function dropped(places: Places, { epoch, goal, isUp }: Pick<Situation, 'epoch' | 'goal' | 'isUp'>): Places {
  const { owners } = places;
  const place = owners.includes(vacant) ? owners.indexOf(vacant) : owners.findIndex((owner) => !goal.includes(owner));
  const from = owners[place];
  if (from === undefined || !owners.every((owner) => owner === vacant || isUp(owner))) return places;
  const giver = from === vacant ? {} : { from };
  return {
    owners: owners.filter((_, index) => index !== place),
    step: { kind: 'drop', phase: 'handing-over', since: epoch, ...giver },
  };
}

function copying(places: Places, step: MoveStep, situation: Situation): Places {
  const { owners } = places;
  const { goal, isUp, isAway, hasDone } = situation;
  const { from, to = vacant, since } = step;
  const isWanted = from === undefined ? owners.includes(vacant) || owners.length < goal.length : !goal.includes(from);
  if (!isWanted || !goal.includes(to) || isAway(to)) return { owners };
  if (from === undefined && !canFill(owners, (member) => !isAway(member))) return { owners };
  if (!hasDone(to, since, 'copied')) return places;
  if (from === undefined && !canFill(owners, isUp)) return places;
  if (from !== undefined && !canSpare(owners, from, situation)) return owners.includes(vacant) ? { owners } : places;
  const place = owners.indexOf(from ?? vacant);
  return { owners: place < 0 ? [...owners, to] : owners.with(place, to), step: { ...step, phase: 'handing-over' } };
}

/**
 * Whether a member can fill a vacant or an additional place now. For this it needs the records of a majority of the owners. If it waited
 * for owners that do not answer, it could not fill other places meanwhile.
 */
function canFill(owners: readonly number[], answers: (member: number) => boolean): boolean {
  const left = owners.filter((owner) => owner !== vacant);
  const places = left.length < owners.length ? owners.length : owners.length + 1;
  return left.filter(answers).length >= Math.min(left.length, majority(places));
}

/**
 * Whether the range can do without this owner during the handover, when neither the old nor the new owner serves it. With three or more
 * places a majority must be up without them, so that no request fails. With fewer places this cannot be avoided.
 */
function canSpare(owners: readonly number[], from: number, { isUp }: Situation): boolean {
  const others = owners.filter((owner) => owner !== from && owner !== vacant && isUp(owner));
  return owners.length < 3 || others.length >= majority(owners.length);
}
