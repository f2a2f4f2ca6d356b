/**
 * Sizes each data centre by its own load. Clients call the members of their own data centre, so an average over the whole
 * cluster would hide a busy one, and a new member elsewhere would not relieve it.
 */
import { GroupPolicy, withinVacancies } from './group-policy.ts';
import type { Settled } from './options.ts';
import type { DataCentre, Decision, Situation } from './situation.ts';

/** The demand of one data centre. */
interface Wish {
  readonly name: string;
  readonly decision: Decision;
  /** The number of members that it wants beyond those that it has. */
  readonly change: number;
  /** The live members that it has beyond its copies. */
  readonly surplus: number;
  /** The average of its highest measure, as a fraction of the target. */
  readonly utilisation: number;
}

export class DataCentresPolicy {
  readonly #options: Settled;
  #policies = new Map<string, GroupPolicy>();
  /** Since when the cluster has had fewer live members than its minimum. */
  #shortSinceMs: number | undefined;

  constructor(options: Settled) {
    this.#options = options;
  }

  decide(situation: Situation, centres: readonly DataCentre[]): Decision {
    const { nowMs, loads, down = 0, copies = 1, waitingFor } = situation;
    const minMembers = Math.max(this.#options.minMembers, copies);
    const maxMembers = Math.max(this.#options.maxMembers, minMembers);
    const unbounded = { ...this.#options, minMembers: 1, maxMembers: Number.POSITIVE_INFINITY };
    this.#policies = new Map(centres.map(({ name }) => [name, this.#policies.get(name) ?? new GroupPolicy(unbounded)]));
    const wishes = centres.flatMap((centre) => this.#wishOf(centre, situation));
    const isShort = waitingFor === undefined && loads.length < minMembers;
    this.#shortSinceMs = isShort ? (this.#shortSinceMs ?? nowMs) : undefined;
    if (waitingFor !== undefined) return { members: loads.length + down, rule: 'waits', because: waitingFor };
    const busiestFirst = wishes.sort((a, b) => b.change - a.change || b.utilisation - a.utilisation);
    const decision = withinVacancies(this.#choose(busiestFirst, situation, minMembers, maxMembers), situation);
    return { ...decision, members: decision.members + down };
  }

  /** A data centre without a live member has no wish: it has probably failed, so no server would start there. */
  #wishOf({ name, copies = 1, down = 0 }: DataCentre, { nowMs, loads: all, hotSpot, waitingFor }: Situation): Wish[] {
    const policy = this.#policies.get(name);
    const loads = all.filter(({ dataCentre }) => dataCentre === name);
    if (policy === undefined || loads.length === 0) return [];
    const decision = policy.decide({ nowMs, loads, down, copies, hotSpot, waitingFor });
    const change = decision.members - loads.length - down;
    return [{ name, decision, change, surplus: loads.length - Math.max(1, copies), utilisation: policy.utilisation }];
  }

  /** Here `members` counts only live members. @param wishes the busiest data centre first */
  #choose(wishes: readonly Wish[], { nowMs, loads, down = 0 }: Situation, min: number, max: number): Decision {
    const members = loads.length;
    const [busiest] = wishes;
    const idlestFirst = wishes.toReversed();
    const bounded = { rule: 'bounds', because: `there are to be ${min} to ${max} nodes, not ${members}` } as const;
    if (busiest === undefined) return { ...bounded, members };
    const wanted = Math.min(max, members + busiest.change);
    // A member that is down may only be restarting.
    const isMissing =
      members < min && (down === 0 || nowMs - (this.#shortSinceMs ?? nowMs) >= this.#options.outAfterMs);
    if (isMissing && wanted < min) return { ...bounded, members: min, dataCentres: [busiest.name] };
    if (wanted > members) return { ...told(busiest), members: wanted, dataCentres: [busiest.name] };
    const large = idlestFirst.filter(({ surplus }) => surplus > 0);
    if (down === 0 && members > max && large.length > 0)
      return { ...bounded, members: members - 1, dataCentres: namesOf(large) };
    // At the maximum this also makes room for a busy data centre.
    const spare = down === 0 && members > min ? idlestFirst.filter(({ change }) => change < 0) : [];
    if (spare[0] !== undefined) return { ...told(spare[0]), members: members - 1, dataCentres: namesOf(spare) };
    if (busiest.change > 0)
      return { members, rule: 'bounds', because: `${told(busiest).because}, but ${max} nodes are the most` };
    if (busiest.change < 0) return { members, rule: 'steady', because: 'every data centre is well within its targets' };
    return { ...told(busiest), members };
  }
}

function told({ name, decision: { rule, because } }: Wish): Omit<Decision, 'members'> {
  return { rule, because: `in ${name}: ${because}` };
}

function namesOf(wishes: readonly Wish[]): string[] {
  return wishes.map(({ name }) => name);
}
