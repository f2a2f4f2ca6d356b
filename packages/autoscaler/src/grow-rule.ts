/**
 * Asks for as many members as the load needs once a measure has been above its target for a while, unless more members
 * would not help. If moves are slow, it first waits to see whether a bearable load lasts.
 */
import { totalOf } from './demand.ts';
import { figures, inSeconds, ofOne, percent } from './describe.ts';
import { describeAverage, type Group } from './group.ts';
import { type Slot, slotsToAdd, type Utilisation } from './history.ts';
import { isHotSpotCause, sizeBesideHotSpot } from './hot-spot.ts';
import type { Measure } from './options.ts';
import type { Placement } from './placement.ts';
import type { Decision, Hold } from './situation.ts';
import { symptoms, traffic } from './targets.ts';

/** A shortage below a hundredth of one member's capacity does not count. */
const minShortage = 0.01;
/** A rack that could start no server may be able to after this time. The wait triples, so useless servers do not pile up. */
const firstRetryMs = 3_600_000;
/** For this long after a short peak, the next one is expected to be short too. It spans a weekend. */
const peakMemoryMs = 73 * 3_600_000;

/** A period in which a measure was above its target on average. */
interface Excess {
  readonly slots: number;
  /** The integral of the utilisation above 1 over time. */
  readonly ms: number;
  /** The utilisation above 1 in the latest slot. */
  readonly latest: number;
  /** The number of slots since a member last had more than it can bear. */
  readonly bearableSlots: number;
}

const noExcess: Excess = { slots: 0, ms: 0, latest: 0, bearableSlots: Number.POSITIVE_INFINITY };

export class GrowRule {
  /** For how long servers have been starting that the present members do not need. */
  needlessMs = 0;
  /** The measures for which members were added as a trial, with their utilisation before that. */
  readonly #trials = new Map<Measure, Utilisation>();
  readonly #excesses = new Map<Measure, Excess>();
  /** The size to which the excesses refer, with the members that are down. */
  #members = 0;
  /** The placement when nothing moved last, and the number of members that were down and so are missing from it. */
  #settled: { readonly placement: Placement; readonly down: number } | undefined;
  /** True if the last servers have joined the wrong racks. The next ones may too, so a prediction would only waste more. */
  #hasGrownInVain = false;
  /** The trials that were repeated since the racks became uneven, and when the last one failed. */
  #retries: { readonly count: number; failedAtMs?: number } = { count: 0 };
  /** The latest intolerable excess is a short peak if it ends by `dueMs`. The last short peak ended at `endedAtMs`. */
  readonly #peak = { dueMs: Number.NEGATIVE_INFINITY, endedAtMs: Number.NEGATIVE_INFINITY };

  record(slot: Slot, group: Group): void {
    const { targets, demand, delays, options, placement, situation, members, isSettled, slotMs } = group;
    const fits = (size: Placement, measure: Measure): boolean =>
      demand.average(measure) * size.at(size.members).busiest <= 1 && slot[measure].peak <= 1;
    const isNeedless = members > placement.members && targets.measures.every((each) => fits(placement, each));
    this.needlessMs = isNeedless ? this.needlessMs + slotMs : 0;
    const hasEnded = targets.traffic.every((each) => fits(this.#settled?.placement ?? placement, each));
    if (hasEnded && situation.nowMs < this.#peak.dueMs) this.#peak.endedAtMs = situation.nowMs;
    // The loads may lack members that are silent.
    if (situation.waitingFor === undefined) this.#recordMembers(group);
    for (const measure of targets.traffic) {
      const before = this.#excesses.get(measure) ?? noExcess;
      const mean = utilisationAt(demand.totals(measure).at(-1) ?? 0, measure, group);
      const peak = isSettled ? slot[measure].peak : 0;
      const latest = Math.max(mean, peak / targets.limitOf(measure)) - 1;
      // The cap lets an excess outlast a dip, and still end soon after the load.
      const ms = Math.min(before.ms + latest * slotMs, delays.toleratedMs + options.outAfterMs);
      if (ms > 0 && ms >= delays.toleratedMs) this.#peak.dueMs = situation.nowMs + delays.lastingMs;
      const bearableSlots = Math.max(mean, peak) > targets.bearableOf(measure) ? 0 : before.bearableSlots + 1;
      this.#excesses.set(measure, ms > 0 ? { slots: before.slots + 1, ms, latest, bearableSlots } : noExcess);
    }
  }

  /** Returns the largest demand of any measure, whatever the bounds are. It has a `hold` if the load must last longer first. */
  decide(group: Group): Decision | undefined {
    let largest: Decision | undefined;
    for (const measure of group.targets.measures) {
      const decision = this.#judge(measure, group);
      if (decision !== undefined && decision.members > (largest?.members ?? -1)) largest = decision;
    }
    return largest;
  }

  #recordMembers({ placement, situation: { down = 0 }, members, isSettled }: Group): void {
    if (members + down !== this.#members) this.#excesses.clear();
    this.#members = members + down;
    const before = this.#settled ?? { placement, down };
    // A member that fails or returns says nothing about the racks of new servers.
    if (placement.members + down !== before.placement.members + before.down) {
      // Servers join in any order, so only a finished change can have been in vain.
      const canTell = down === before.down && (isSettled || this.#hasGrownInVain);
      this.#hasGrownInVain = canTell && placement.hasGrownInVain(before.placement);
      if (placement.lackingRacks().length === 0) this.#retries = { count: 0 };
    }
    if (isSettled) this.#settled = { placement, down };
  }

  /** Returns what this measure alone asks for, or undefined if it is within its target and its limit. */
  #judge(measure: Measure, group: Group): Decision | undefined {
    const { targets, history, demand, placement, situation, options, members, isSettled } = group;
    const isTraffic = traffic.includes(measure);
    // A move doubles data on the disks, and slows requests.
    if (!(isTraffic ? demand.isFull : isSettled && history.isFull)) return undefined;
    const limit = targets.limitOf(measure);
    // The others take over the requests of a member that is down, but not its data.
    const total = isTraffic ? demand.average(measure) : totalOf(history.recent, measure, situation.loads);
    const isAbove = (each: number): boolean => utilisationAt(each, measure, group) > 1;
    const excess = (members + (situation.down ?? 0) === this.#members && this.#excesses.get(measure)) || noExcess;
    const recurs = isTraffic ? excess.slots >= 2 * slotsToAdd : history.lasted((slot) => slot[measure].mean > 1);
    const isHigh = isAbove(total) && ((group.knowsData && recurs) || demand.totals(measure).every(isAbove));
    if (!isHigh && !(isSettled && history.lasted((slot) => slot[measure].peak > limit))) {
      const isCalm = (slot: Slot): boolean => slot[measure].mean <= 1 && slot[measure].peak <= limit;
      if (!this.#hasGrownInVain && isSettled && history.lasted(isCalm)) this.#trials.delete(measure);
      return undefined;
    }
    const described = isHigh ? describeTotal(total, measure, group) : describeBusiest(measure, group);
    const because = `${described} for ${inSeconds(options.outAfterMs)}`;
    const besideHotSpot = sizeBesideHotSpot(measure, group);
    if (situation.hotSpot !== undefined && besideHotSpot !== undefined && besideHotSpot <= members) {
      this.#excesses.delete(measure);
      const cause = `${situation.hotSpot.name} gets ${percent(situation.hotSpot.share)} of the requests`;
      return { members, rule: 'hot', because: `${because}, but more servers would not help: ${cause}` };
    }
    const hold = isTraffic ? holdOf(excess, group, this.#peak.endedAtMs) : undefined;
    if (hold !== undefined) {
      // Cancelling a leave costs little, so that does not wait.
      const leavers = situation.loads.filter(({ leaving }) => leaving === 'automatic').length;
      if (leavers > 0) return { members: members + leavers, rule: measure, because };
      return { members, rule: 'steady', because, hold };
    }
    // This size is bounded, so it needs no trial. A trial would fail too, because saturated owners show no relief.
    if (besideHotSpot !== undefined && isHotSpotCause(measure, group) && !this.#hasGrownInVain)
      return { members: besideHotSpot, rule: measure, because };
    // The cause may be one slow disk or one greedy client. Without this check, it would grow the cluster to its maximum.
    const isTrial = !isHigh || measure === 'refused' || this.#hasGrownInVain;
    if (isTrial && !this.#tryMore(measure, group)) {
      const [rack] = neededRacks(group);
      const elsewhere = `help only in the smallest racks, such as ${rack}, and the last ones joined another`;
      const advice = `more servers ${rack ? elsewhere : 'would not help: the last one did not'}`;
      return { members, rule: 'uneven', because: `${because}, but ${advice}` };
    }
    if (this.#hasGrownInVain) return { members: placement.members + 1, rule: measure, because };
    const needed = symptoms.includes(measure) ? 0 : placement.sizeFor(total - minShortage * placement.newWeight);
    return { members: Math.max(placement.sizeAbove(members), needed), rule: measure, because };
  }

  /**
   * Notes a trial. Returns false instead if the last one failed: as many members are above the limit as before, and the
   * busiest one got less than half of the relief that even load would give. If a rack lacks servers, a later trial may succeed.
   */
  #tryMore(measure: Measure, group: Group): boolean {
    const now = group.history.recent[measure];
    const before = this.#trials.get(measure) ?? now;
    const overloaded = ({ members }: Utilisation): number =>
      members.filter((each) => each > group.targets.limitOf(measure)).length;
    const expected = before.members.length / now.members.length;
    const isUnrelieved = overloaded(now) >= overloaded(before) && now.peak > (before.peak * (1 + expected)) / 2;
    // After a server in the wrong rack, any relief is noise.
    if (expected < 1 && (isUnrelieved || (this.#hasGrownInVain && neededRacks(group).length > 0))) {
      const dueMs = (this.#retries.failedAtMs ??= group.situation.nowMs) + firstRetryMs * 3 ** this.#retries.count;
      if (group.situation.nowMs < dueMs || neededRacks(group).length === 0) return false;
      this.#retries = { count: this.#retries.count + 1 };
    }
    this.#trials.set(measure, now);
    return true;
  }
}

/** The racks that lack servers, and have a member above a target. */
export function neededRacks({ placement, history: { recent }, targets, situation }: Group): string[] {
  const busy = situation.loads.filter((_, at) => targets.measures.some((each) => (recent[each].members[at] ?? 0) > 1));
  return placement.lackingRacks().filter((name) => busy.some(({ rack }) => rack === name));
}

/** The average utilisation after the present change. Beside a leave, the member that will be busiest counts against its limit too. */
function utilisationAt(total: number, measure: Measure, { placement, members, targets, situation }: Group): number {
  const { capacity, busiest } = placement.at(members);
  const isLeaving = placement.members < situation.loads.length;
  return Math.max(total / capacity, isLeaving ? (total * busiest) / targets.limitOf(measure) : 0);
}

function holdOf({ slots, ms, latest, bearableSlots }: Excess, group: Group, peakEndedAtMs: number): Hold | undefined {
  const { delays, options, situation, slotMs } = group;
  // Until its integral is capped, a ramp has averaged half of its latest excess, and a flat peak all of it. Only a peak may end soon.
  const isRamp = ms < delays.toleratedMs + options.outAfterMs && ms < 0.6 * latest * slots * slotMs;
  const mayEnd = !isRamp && situation.nowMs - peakEndedAtMs < peakMemoryMs;
  const [missingMs, earlyMs] = [delays.toleratedMs - ms, mayEnd ? delays.lastingMs - slots * slotMs : 0];
  if ((missingMs <= 0 && earlyMs <= 0) || bearableSlots < slotsToAdd) return undefined;
  const because = 'the nodes can bear this load, and it may end before a move would';
  return { by: 'delay', because, ...(latest > 0 && { forMs: Math.round(Math.max(missingMs / latest, earlyMs)) }) };
}

function describeTotal(total: number, measure: Measure, group: Group): string {
  const { capacity, busiest } = group.placement.at(group.members);
  const size = group.members === group.situation.loads.length ? '' : `with ${group.members} nodes, `;
  if (total > capacity) return size + describeAverage(group, measure, total / capacity);
  return size + describeOne('one node', total * busiest, measure, group);
}

function describeBusiest(measure: Measure, group: Group): string {
  const { members, peak } = group.history.recent[measure];
  return describeOne(group.situation.loads[members.indexOf(peak)]?.name ?? 'one node', peak, measure, group);
}

function describeOne(name: string, utilisation: number, measure: Measure, { targets }: Group): string {
  const figure = (each: number): string => figures[measure](targets.valueAt(measure, each));
  return `${ofOne[measure](name, figure(utilisation))}, above the limit of ${figure(targets.limitOf(measure))}`;
}
