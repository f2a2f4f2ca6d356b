/**
 * Removes one member at a time, if the others would have stayed well below every target and limit for a while. If moves
 * are slow, it waits longer, and keeps a floor.
 */
import { totalOf } from './demand.ts';
import { figures, inWords, ofOne } from './describe.ts';
import type { Floor } from './floor.ts';
import type { Group } from './group.ts';
import type { Slot } from './history.ts';
import { sizeBesideHotSpot } from './hot-spot.ts';
import type { Measure } from './options.ts';
import { maxPlacedSize, type Placement, rounding } from './placement.ts';
import type { Decision, Hold } from './situation.ts';
import { Window } from './window.ts';

/** A condition is lasting if it holds in this fraction of the slots. */
const lasting = 0.9;
/** Once a member is spare, this lower fraction keeps it so. Without this hysteresis the decision would oscillate. */
const stillLasting = 0.8;
/**
 * The remaining members may reach this fraction of their targets. With less headroom, noise would bring the removed
 * member back.
 */
const maxAfterwards = 0.8;

/** The utilisation that a measure would have after a leave. */
interface Obstacle {
  readonly measure: Measure;
  readonly utilisation: number;
  /** The index of a member, whose own load counts against the limit. Undefined for the one with most replicas under an even load. */
  readonly member: number | undefined;
  /** The utilisation as a fraction of its target or limit. */
  readonly fraction: number;
}

export class ShrinkRule {
  readonly #floor: Floor;
  readonly #dataCentre: string | undefined;
  /** For each slot since the last change: how near the others would have come to a target or limit. */
  #nearness = new Window();
  /** For each slot: the highest total that requests have caused. It outlasts changes, so one long wait serves several leaves. */
  #traffic = new Window();
  #hasSpare = false;
  /** The size and the busiest member that the last wanted leave should bring. */
  #expected: { readonly members: number; readonly busiest: number } | undefined;
  /** True once a wanted leave has taken a member from the wrong rack. */
  #mayAnyLeave = false;

  constructor(floor: Floor, dataCentre: string | undefined) {
    this.#floor = floor;
    this.#dataCentre = dataCentre;
  }

  /** @param keepsTraffic false if the totals so far are stale too */
  restart(placement: Placement, down: number, keepsTraffic: boolean): void {
    this.#nearness = new Window();
    if (!keepsTraffic) this.#traffic = new Window();
    const expected = this.#expected;
    if (expected === undefined || placement.members === expected.members + 1) return;
    const hasLeft = placement.members === expected.members && down === 0;
    if (hasLeft && placement.at(expected.members).busiest > expected.busiest * rounding) this.#mayAnyLeave = true;
    this.#expected = undefined;
  }

  record(slot: Slot, group: Group): void {
    const { targets, demand, placement, situation, options, delays, slotMs } = group;
    const nearness = slot.overloaded.peak > 0 ? Number.POSITIVE_INFINITY : this.#obstacleIn(slot, group).fraction;
    this.#nearness.add(nearness, options.inAfterMs / slotMs);
    const totals = targets.traffic.map((measure) => demand.average(measure));
    this.#traffic.add(Math.max(0, ...totals), delays.shrinkAfterMs / slotMs);
    if (!delays.needsFloor || !demand.isFull) return;
    const spread = targets.traffic.filter((measure) => sizeBesideHotSpot(measure, group) === undefined);
    const total = Math.max(0, ...spread.map((measure) => demand.average(measure) / targets.bearableOf(measure)));
    const members = Math.min(maxPlacedSize, placement.sizeFor(total));
    if (members > (situation.copies ?? 1)) this.#floor.raise(this.#dataCentre, members);
  }

  /** Returns the decision to remove a member, or what prevents it. Call it only while nothing changes, above the minimum. */
  decide(group: Group): Decision | Hold {
    const { options, delays, placement, history, members, slotMs } = group;
    const left = members - 1;
    const { capacity, busiest } = placement.leave(this.#mayAnyLeave);
    const fraction = this.#hasSpare ? stillLasting : lasting;
    const [calmSlots, longSlots] = [Math.ceil(options.inAfterMs / slotMs), Math.ceil(delays.shrinkAfterMs / slotMs)];
    const slots = Math.max(
      this.#nearness.slotsUntil(calmSlots, fraction, maxAfterwards * rounding),
      // A short peak that recurs would bring the member back each time.
      longSlots > calmSlots ? this.#traffic.slotsUntil(longSlots, fraction, maxAfterwards / busiest, capacity) : 0,
    );
    // A member that relieves nobody would not help in the next peak either.
    const isUseless = busiest <= placement.at(members).busiest * rounding;
    const floor = options.isInGiven || isUseless ? undefined : this.#floor.above(this.#dataCentre, left);
    const delay = inWords(Math.max(options.inAfterMs, delays.shrinkAfterMs));
    this.#hasSpare = slots === 0 && floor === undefined;
    if (this.#hasSpare) {
      this.#expected = { members: left, busiest };
      const because = `with only ${left} nodes, the load would have stayed below ${maxAfterwards * 100} % of every target for ${delay}`;
      return { members: left, rule: 'spare', because };
    }
    const obstacle = this.#obstacleIn(history.recent, group);
    if (obstacle.fraction > maxAfterwards)
      return { by: 'load', because: `${left} nodes would have ${describe(obstacle, group)}` };
    if (floor !== undefined) {
      const because = `the highest load of the last three days needed ${floor.members} nodes`;
      return { by: 'floor', because, forMs: Math.max(floor.forMs, slots * slotMs) };
    }
    if (!Number.isFinite(slots)) return { by: 'delay', because: 'the options do not allow the removal of nodes' };
    return {
      by: 'delay',
      because: `${left} nodes must be enough for ${delay} before a node is removed`,
      forMs: slots * slotMs,
    };
  }

  /** Returns the measure that would come nearest to its target or limit after a leave. */
  #obstacleIn(slot: Slot, { targets, placement, situation }: Group): Obstacle {
    let worst: Obstacle = { measure: 'loop', utilisation: 0, member: undefined, fraction: 0 };
    if (placement.members < 2) return worst;
    const { busiest, growth } = placement.leave(this.#mayAnyLeave);
    const consider = (measure: Measure, utilisation: number, max: number, member?: number): void => {
      if (!(utilisation / max <= worst.fraction)) worst = { measure, utilisation, member, fraction: utilisation / max };
    };
    for (const measure of targets.measures) {
      if (slot[measure].peak === 0) continue;
      consider(measure, totalOf(slot, measure, situation.loads) * busiest, 1);
      const limit = targets.limitOf(measure);
      slot[measure].members.forEach((each, at) => consider(measure, each * (growth[at] ?? 1), limit, at));
    }
    return worst;
  }
}

function describe({ measure, utilisation, member }: Obstacle, { targets, situation }: Group): string {
  const figure = (each: number): string => figures[measure](targets.valueAt(measure, each));
  const predicted = figure(measure === 'loop' ? Math.min(utilisation, targets.utilisationOf(measure, 1)) : utilisation);
  const name = member === undefined ? 'the busiest node' : (situation.loads[member]?.name ?? 'one node');
  const bound = member === undefined ? `target is ${figure(1)}` : `limit is ${figure(targets.limitOf(measure))}`;
  return `${ofOne[measure](name, predicted)}, and the ${bound}`;
}
