/** Sizes a group of members that share their load: it measures them, and applies the bounds and the rules to grow and shrink. */
import { Demand } from './demand.ts';
import type { Floor } from './floor.ts';
import { boundsOf, describeAverage, describeChange, type Group, plannedMembers, withinVacancies } from './group.ts';
import { GrowRule, neededRacks } from './grow-rule.ts';
import { History, slotsToAdd } from './history.ts';
import { delaysOf, growthMs } from './move-cost.ts';
import type { Settled } from './options.ts';
import { Placement } from './placement.ts';
import { ShrinkRule } from './shrink-rule.ts';
import type { Decision, Hold, MemberLoad, Situation } from './situation.ts';
import { Targets } from './targets.ts';

export class GroupPolicy {
  readonly #options: Settled;
  readonly #knowsData: boolean;
  readonly #targets: Targets;
  readonly #history: History;
  readonly #grow = new GrowRule();
  readonly #shrink: ShrinkRule;
  #demand: Demand;
  #placement: Placement | undefined;
  /** The state in which the members have been measured, apart from the placement, and since when. */
  #state = '';
  #sinceMs = 0;
  /** The part of the state that stays if a member fails, falls silent or returns. */
  #shape = '';

  /** @param knowsData true if the loads have `bytes` */
  constructor(options: Settled, knowsData: boolean, floor: Floor, dataCentre?: string) {
    this.#options = options;
    this.#knowsData = knowsData;
    this.#targets = new Targets(options, knowsData);
    this.#history = new History(this.#targets, options.outAfterMs / slotsToAdd);
    this.#demand = new Demand(this.#targets);
    this.#shrink = new ShrinkRule(floor, dataCentre);
  }

  /** The recent average of the highest measure, as a fraction of its target. */
  get utilisation(): number {
    return Math.max(...this.#targets.measures.map((measure) => this.#history.recent[measure].mean));
  }

  /** Here and below, `members` does not count members that are down. */
  decide(situation: Situation): Decision {
    const group = this.#measure(situation);
    const { down = 0, waitingFor } = situation;
    if (waitingFor !== undefined) return { members: group.members, rule: 'waits', because: waitingFor };
    const decision = withinVacancies(this.#withinBounds(group), situation);
    const note = down === 0 ? '' : `; ${down === 1 ? '1 node is' : `${down} nodes are`} down`;
    const racks = decision.members > group.placement.members || decision.rule === 'uneven' ? neededRacks(group) : [];
    const more = { because: decision.because + note, ...(racks.length > 0 && { racks }) };
    return Object.assign({}, decision, more, this.#growthOf(decision, group));
  }

  #measure(situation: Situation): Group {
    const { nowMs, loads, down = 0, starting = 0, isMoving = false, waitingFor } = situation;
    const [options, targets, history, knowsData] = [this.#options, this.#targets, this.#history, this.#knowsData];
    const known = this.#placement?.hasMembersOf(situation) ? this.#placement : undefined;
    const placement = known?.hasCopiesOf(situation) ? known : new Placement(situation);
    const state = `${down} ${starting > 0} ${isMoving} ${waitingFor === undefined}`;
    const hasChanged = known === undefined || state !== this.#state;
    const isStale = history.isStale(nowMs);
    const members = plannedMembers(situation);
    const shape = waitingFor === undefined ? `${members + down} ${starting > 0} ${isMoving}` : this.#shape;
    const blamesProcessor = targets.measures.includes('overloaded') && loads.some(({ overloaded }) => overloaded);
    const measured = blamesProcessor ? loads.map(withoutEffectsOfOverload) : loads;
    if (hasChanged || isStale) {
      const keepsTotals = knowsData && !isStale;
      // Otherwise a member that crashes again and again would never let a measurement end.
      const isFlapping = shape === this.#shape && nowMs - this.#sinceMs <= options.outAfterMs;
      if (keepsTotals && isFlapping) history.continueWith(measured);
      else history.clear();
      if (!keepsTotals) this.#demand = new Demand(targets);
      this.#shrink.restart(placement, down, keepsTotals);
    }
    if (hasChanged) this.#sinceMs = nowMs;
    [this.#placement, this.#state, this.#shape] = [placement, state, shape];
    const ended = history.record(nowMs, measured);
    this.#demand.record(ended, situation);
    const group: Group = {
      options,
      targets,
      situation,
      history,
      demand: this.#demand,
      placement,
      knowsData,
      delays: delaysOf(options, situation),
      slotMs: options.outAfterMs / slotsToAdd,
      members,
      isSettled: !isMoving && starting === 0,
    };
    if (ended !== undefined) {
      this.#grow.record(ended, group);
      this.#shrink.record(ended, group);
    }
    return group;
  }

  #withinBounds(group: Group): Decision {
    const { members, options, situation, placement, delays } = group;
    const { nowMs, loads, down = 0 } = situation;
    const { minMembers, maxMembers } = boundsOf(options, situation);
    const change = describeChange(situation);
    // A change ends before the next member leaves.
    const most = change === undefined ? maxMembers : Math.max(maxMembers, placement.members);
    const allowed = Math.min(most, Math.max(minMembers, members));
    const because = `the cluster must have ${minMembers} to ${maxMembers} nodes, not ${members}`;
    const bounded = { members: allowed, rule: 'bounds', because } as const;
    if (down === 0 && allowed !== members) return bounded;
    const wish = this.#grow.decide(group);
    const added = wish !== undefined && wish.members > members ? atMost(wish, members, maxMembers) : wish;
    // A member that is down may only be restarting.
    const missingInMs = this.#sinceMs + (members + down < allowed ? options.outAfterMs : delays.replaceAfterMs) - nowMs;
    if (allowed > members && missingInMs <= 0 && (added?.members ?? 0) < allowed) return bounded;
    if (added !== undefined) return added;
    if (allowed > members)
      return stay(group, { by: 'delay', because: 'a node that is down may return', forMs: missingInMs });
    const enough = Math.max(minMembers, placement.members);
    if (enough < members && this.#grow.needlessMs >= options.inAfterMs)
      return { members: enough, rule: 'spare', because: 'the load fell before the requested servers joined' };
    if (change !== undefined) return { members, rule: 'waits', because: change };
    if (members <= minMembers) {
      const isRaised = minMembers > (situation.bounds ?? options).minMembers;
      const reason = isRaised ? `a key needs ${minMembers} replicas` : `the minimum is ${minMembers} nodes`;
      return stay(group, { by: 'minimum', because: reason });
    }
    if (down > 0) return stay(group, { by: 'down', because: 'a node is down' });
    if (loads.some(({ overloaded }) => overloaded))
      return stay(group, { by: 'load', because: 'a node is short of CPU time' });
    const removed = this.#shrink.decide(group);
    return 'by' in removed ? stay(group, removed) : removed;
  }

  #growthOf(decision: Decision, { placement, situation, options, targets, history }: Group): Pick<Decision, 'growth'> {
    const next = Math.min(placement.sizeAbove(placement.members), boundsOf(options, situation).maxMembers);
    const members = decision.members > placement.members ? decision.members : next;
    if (!this.#knowsData || members <= placement.members) return {};
    const loops = history.recent.loop.members;
    const loopOf = (at: number): number =>
      loops[at] === undefined ? (situation.loads[at]?.loop ?? 0) : targets.valueAt('loop', loops[at]);
    return { growth: { members, ms: growthMs(members, placement, situation, loopOf) } };
  }
}

function atMost(wish: Decision, members: number, maxMembers: number): Decision {
  if (wish.members <= maxMembers) return wish;
  const needed = wish.members;
  if (members < maxMembers) return { ...wish, members: maxMembers, needed };
  return { members, rule: 'bounds', because: `${wish.because}, but the maximum is ${maxMembers} nodes`, needed };
}

function stay(group: Group, hold: Hold): Decision {
  const { recent } = group.history;
  const fullest = group.targets.measures.reduce((a, b) => (recent[b].mean > recent[a].mean ? b : a));
  const because = describeAverage(group, fullest, recent[fullest].mean);
  return { members: group.members, rule: 'steady', because, hold };
}

/** A member that lacks processor time also seems to have a busy disk, refuses requests, and slows the reads of all members. */
function withoutEffectsOfOverload(load: MemberLoad): MemberLoad {
  return { ...load, latencyMs: 0, ...(load.overloaded ? { diskLoad: 0, refused: 0 } : {}) };
}
