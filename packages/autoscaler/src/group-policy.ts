/**
 * Adds as many members as the load needs once a measure has been above its target for a while, unless more members
 * would not help. Removes one member at a time, after a longer delay, if the others would stay well below every target.
 * Each change restarts the measurement.
 */
import { figures, inSeconds, ofAll, ofOne, percent } from './describe.ts';
import { History, meanOf, type Slot, slotsToAdd, type Utilisation } from './history.ts';
import { type Measure, measures, type Settled } from './options.ts';
import type { Decision, MemberLoad, Situation } from './situation.ts';

/** A condition is lasting if it holds in this fraction of the slots. */
const lasting = 0.9;
/** Once a member is spare, this lower fraction keeps it so. Without this hysteresis the decision would oscillate. */
const stillLasting = 0.8;
/**
 * The remaining members may reach this fraction of their targets. With less headroom, noise would bring the removed
 * member back.
 */
const maxAfterwards = 0.8;
/** A shortage below a hundredth of one member's capacity does not count. */
const minShortage = 0.01;
/** A single member may have this multiple of a target, because load is never quite even. */
const maxAboveTarget = 4 / 3;
/** These measures cannot exceed 1. */
const fractions: readonly Measure[] = ['loop', 'disk', 'diskLoad', 'overloaded'];
/** These measures do not say how many members are missing, so they add one at a time. */
const symptoms: readonly Measure[] = ['latencyMs', 'refused', 'overloaded'];

/** Sizes a group of members that share their load: a whole cluster, or one data centre. */
export class GroupPolicy {
  readonly #options: Settled;
  /** Measures that have a target. */
  readonly #targeted: readonly Measure[];
  readonly #history: History;
  /** The measures for which one member was added as a trial, with their utilisation before that. */
  readonly #trials = new Map<Measure, Utilisation>();
  /** The number of live members, and of those that are down. */
  #members = 0;
  #down = 0;
  /** When the measurement last began anew. */
  #sinceMs = 0;
  #hasSpare = false;

  constructor(options: Settled) {
    this.#options = options;
    this.#targeted = measures.filter((measure) => Number.isFinite(this.#options[measure]));
    this.#history = new History(this.#options);
  }

  /** The recent average of the highest measure, as a fraction of its target. */
  get utilisation(): number {
    const { recent } = this.#history;
    return Math.max(...this.#targeted.map((measure) => recent[measure].mean));
  }

  decide(situation: Situation): Decision {
    const { nowMs, loads, down = 0, waitingFor } = situation;
    if (waitingFor !== undefined || loads.length !== this.#members || down !== this.#down) {
      this.#history.clear();
      this.#sinceMs = nowMs;
    }
    this.#members = loads.length;
    this.#down = down;
    if (waitingFor !== undefined) return { members: loads.length + down, rule: 'waits', because: waitingFor };
    const { members, rule, because } = withinVacancies(this.#decideForLive(situation), situation);
    const note = down === 0 ? '' : `; ${down === 1 ? '1 node is' : `${down} nodes are`} down`;
    return { members: members + down, rule, because: because + note };
  }

  /** Here and below, `members` counts only live members. */
  #decideForLive(situation: Situation): Decision {
    const { nowMs, loads, copies = 1 } = situation;
    const members = this.#members;
    const minMembers = Math.max(this.#options.minMembers, copies);
    const maxMembers = Math.max(this.#options.maxMembers, minMembers);
    const allowed = Math.min(maxMembers, Math.max(minMembers, members));
    const isWhole = this.#down === 0;
    // A member that is down may only be restarting.
    const isMissing = allowed > members && nowMs - this.#sinceMs >= this.#options.outAfterMs;
    const because = `there are to be ${minMembers} to ${maxMembers} nodes, not ${members}`;
    const bounded = { members: allowed, rule: 'bounds', because } as const;
    if (isWhole && allowed !== members) return bounded;
    const isOverloaded = loads.some(({ overloaded }) => overloaded);
    const blamesProcessor = isOverloaded && this.#targeted.includes('overloaded');
    this.#history.record(nowMs, blamesProcessor ? loads.map(withoutEffectsOfOverload) : loads);
    const added = this.#add(situation, maxMembers);
    if (isMissing && (added?.members ?? 0) < allowed) return bounded;
    return added ?? (isWhole && !isOverloaded ? this.#remove(minMembers) : undefined) ?? this.#stay();
  }

  #add(situation: Situation, maxMembers: number): Decision | undefined {
    const members = this.#members;
    const needs = this.#targeted.flatMap((measure) => this.#judge(measure, situation) ?? []);
    const [first] = needs.sort((a, b) => b.members - a.members);
    if (first === undefined || first.members === members) return first;
    if (members < maxMembers) return { ...first, members: Math.min(maxMembers, first.members) };
    return { members, rule: 'bounds', because: `${first.because}, but ${maxMembers} nodes are the most` };
  }

  /** Returns what this measure alone asks for, or undefined if it is within its target and its limit. */
  #judge(measure: Measure, situation: Situation): Decision | undefined {
    const members = this.#members;
    const limit = this.#limitOf(measure);
    const lasted = (isSo: (utilisation: Utilisation) => boolean): boolean =>
      this.#history.lasted(slotsToAdd, lasting, (slot) => isSo(slot[measure]));
    const isHigh = lasted(({ mean }) => mean > 1);
    if (!isHigh && !lasted(({ peak }) => peak > limit)) {
      if (lasted(({ mean, peak }) => mean <= 1 && peak <= limit)) this.#trials.delete(measure);
      return undefined;
    }
    const described = isHigh ? this.#describe(measure) : this.#describeBusiest(measure, situation);
    const because = `${described} for ${inSeconds(this.#options.outAfterMs)}`;
    const { hotSpot } = situation;
    if (hotSpot !== undefined && this.#isHot(measure, hotSpot.share, situation)) {
      const cause = `${hotSpot.name} gets ${percent(hotSpot.share)} of the requests`;
      return { members, rule: 'hot', because: `${because}, but more servers would not help: ${cause}` };
    }
    // The cause may be one slow disk or one greedy client. Without this check, it would grow the cluster to its maximum.
    const isTrial = !isHigh || measure === 'refused';
    if (isTrial && !this.#tryOneMore(measure)) {
      const advice = 'more servers would not help: the last one did not';
      return { members, rule: 'uneven', because: `${because}, but ${advice}` };
    }
    const needed = Math.ceil(this.#history.recent[measure].mean * members - minShortage);
    return { members: Math.max(members + 1, symptoms.includes(measure) ? 0 : needed), rule: measure, because };
  }

  /** The utilisation that no single member should exceed. For a fraction, it is at most halfway from the target to 1. */
  #limitOf(measure: Measure): number {
    // A member measures the latency of the others, so its own figure says nothing about itself.
    if (measure === 'latencyMs') return Number.POSITIVE_INFINITY;
    const halfway = Math.max(1, (1 + 1 / this.#options[measure]) / 2);
    return fractions.includes(measure) ? Math.min(maxAboveTarget, halfway) : maxAboveTarget;
  }

  /** True if the hot spot alone keeps its owners above the target, and all other members are within it. */
  #isHot(measure: Measure, share: number, { copies = 1 }: Situation): boolean {
    if (measure === 'disk') return false;
    const sorted = this.#history.recent[measure].members.toSorted((a, b) => b - a);
    const [hot, spread] = [share / copies, (1 - share) / this.#members];
    const causedByHot = ((sorted[0] ?? 0) * hot) / (hot + spread);
    return hot >= spread && causedByHot > 1 && meanOf(sorted.slice(copies)) <= 1;
  }

  /**
   * Notes a trial. Returns false instead if the last one failed: as many members are above the limit as before, and the
   * busiest one got less than half of the relief that even load would give.
   */
  #tryOneMore(measure: Measure): boolean {
    const now = this.#history.recent[measure];
    const before = this.#trials.get(measure) ?? now;
    const overloaded = ({ members }: Utilisation): number =>
      members.filter((each) => each > this.#limitOf(measure)).length;
    const expected = before.members.length / now.members.length;
    const hasFailed =
      expected < 1 && overloaded(now) >= overloaded(before) && now.peak > (before.peak * (1 + expected)) / 2;
    if (!hasFailed) this.#trials.set(measure, now);
    return !hasFailed;
  }

  #remove(minMembers: number): Decision | undefined {
    const left = this.#members - 1;
    if (left < minMembers) return undefined;
    const bearable = (maxAfterwards * left) / this.#members;
    const peaks = this.#targeted.map((measure) => ({ measure, peak: bearable * this.#limitOf(measure) }));
    const isSpare = (slot: Slot): boolean =>
      slot.overloaded.peak === 0 &&
      peaks.every(({ measure, peak }) => slot[measure].mean <= bearable && slot[measure].peak <= peak);
    const { slotsToRemove } = this.#history;
    this.#hasSpare = this.#history.lasted(slotsToRemove, this.#hasSpare ? stillLasting : lasting, isSpare);
    if (!this.#hasSpare) return undefined;
    const because = `${left} nodes would have been below ${maxAfterwards * 100} % of every target for ${inSeconds(this.#options.inAfterMs)}`;
    return { members: left, rule: 'spare', because };
  }

  #stay(): Decision {
    const { recent } = this.#history;
    const [fullest = 'loop'] = this.#targeted.toSorted((a, b) => recent[b].mean - recent[a].mean);
    return { members: this.#members, rule: 'steady', because: this.#describe(fullest) };
  }

  #describe(measure: Measure): string {
    const [target, figure] = [this.#options[measure], figures[measure]];
    const average = this.#history.recent[measure].mean;
    const place = average > 1 ? 'above' : 'within';
    return `${ofAll[measure](figure(average * target))}, ${place} the target of ${figure(target)}`;
  }

  #describeBusiest(measure: Measure, { loads }: Situation): string {
    const [target, figure] = [this.#options[measure], figures[measure]];
    const { members, peak } = this.#history.recent[measure];
    const name = loads[members.indexOf(peak)]?.name ?? 'one node';
    return `${ofOne[measure](name, figure(peak * target))}, above the limit of ${figure(this.#limitOf(measure) * target)}`;
  }
}

/** A member that lacks processor time also seems to have a busy disk, refuses requests, and slows the reads of all members. */
function withoutEffectsOfOverload(load: MemberLoad): MemberLoad {
  return { ...load, latencyMs: 0, ...(load.overloaded ? { diskLoad: 0, refused: 0 } : {}) };
}

export function withinVacancies(
  decision: Decision,
  { loads, vacancies = Number.POSITIVE_INFINITY }: Situation,
): Decision {
  const members = loads.length + vacancies;
  if (decision.members <= members) return decision;
  const limit = vacancies === 0 ? 'no more nodes' : `only ${vacancies} more`;
  return { members, rule: 'bounds', because: `${decision.because}, but the cluster can take ${limit}` };
}
