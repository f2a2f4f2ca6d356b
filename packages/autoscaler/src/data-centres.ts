/**
 * Sizes each data centre by its own load. Clients call the members of their own data centre, so an average over the whole
 * cluster would hide a busy one, and a new member elsewhere would not relieve it.
 */
import type { Floor } from './floor.ts';
import { boundsOf, describeChange, plannedMembers, withinVacancies } from './group.ts';
import { GroupPolicy } from './group-policy.ts';
import { sumOf } from './history.ts';
import { delaysOf } from './move-cost.ts';
import type { Settled } from './options.ts';
import type { DataCentre, Decision, Hold, Situation } from './situation.ts';

/** The demand of one data centre. */
interface Wish {
  readonly name: string;
  readonly decision: Decision;
  /** Its live members that stay, and the servers that are starting there. */
  readonly members: number;
  readonly starting: number;
  /** The number of members that it wants beyond those. */
  readonly change: number;
  /** The members that it has beyond its copies. */
  readonly surplus: number;
  /** The average of its highest measure, as a fraction of the target. */
  readonly utilisation: number;
}

const unbounded = { minMembers: 1, maxMembers: Number.POSITIVE_INFINITY };

export class DataCentresPolicy {
  readonly #options: Settled;
  readonly #newPolicy: (dataCentre: string) => GroupPolicy;
  #policies = new Map<string, GroupPolicy>();
  /** Since when the cluster has had fewer live members than its minimum. */
  #shortSinceMs: number | undefined;

  /** @param knowsData true if the loads have `bytes` */
  constructor(options: Settled, knowsData: boolean, floor: Floor) {
    this.#options = options;
    this.#newPolicy = (name) => new GroupPolicy(options, knowsData, floor, name);
  }

  /** Here and below, `members` does not count members that are down. */
  decide(situation: Situation, centres: readonly DataCentre[]): Decision {
    const { nowMs, waitingFor } = situation;
    const members = plannedMembers(situation);
    const { minMembers, maxMembers } = boundsOf(this.#options, situation);
    this.#policies = new Map(centres.map(({ name }) => [name, this.#policies.get(name) ?? this.#newPolicy(name)]));
    const wishes = centres.flatMap((centre) => this.#wishOf(centre, situation));
    const isShort = waitingFor === undefined && members < minMembers;
    this.#shortSinceMs = isShort ? (this.#shortSinceMs ?? nowMs) : undefined;
    if (waitingFor !== undefined) return { members, rule: 'waits', because: waitingFor };
    // A decision names one data centre, so that one comes first until its servers have joined.
    wishes.sort((a, b) => b.starting - a.starting || b.change - a.change || b.utilisation - a.utilisation);
    const chosen = this.#choose(wishes, situation);
    const [first] = wishes;
    const needed = members + sumOf(wishes, ({ change }) => Math.max(0, change));
    const growth = first && growthOf(first, members, maxMembers);
    const decision = {
      ...(first !== undefined && first.starting > 0 && { dataCentres: [first.name] }),
      ...(first?.decision.racks !== undefined && chosen.rule !== 'bounds' && { racks: first.decision.racks }),
      ...chosen,
      ...(needed > Math.max(members, maxMembers) && { needed }),
      ...(growth !== undefined && { growth }),
    };
    return withinVacancies(decision, situation);
  }

  /** A data centre without a live member has no wish: it has probably failed, so no server would start there. */
  #wishOf({ name, copies = 1, down, starting = 0, replicationFactors }: DataCentre, whole: Situation): Wish[] {
    const policy = this.#policies.get(name);
    const loads = whole.loads.filter(({ dataCentre }) => dataCentre === name);
    if (policy === undefined || loads.length === 0) return [];
    const own = { loads, copies, down, starting, replicationFactors, bounds: unbounded, vacancies: undefined };
    const situation = { ...whole, ...own };
    const decision = policy.decide(situation);
    const members = plannedMembers(situation);
    const [change, surplus] = [decision.members - members, members - Math.max(1, copies)];
    return [{ name, decision, members, starting, change, surplus, utilisation: policy.utilisation }];
  }

  /** @param wishes the busiest data centre first */
  #choose(wishes: readonly Wish[], situation: Situation): Decision {
    const { nowMs, down = 0, starting = 0 } = situation;
    const { minMembers: min, maxMembers: max } = boundsOf(this.#options, situation);
    const members = plannedMembers(situation);
    const [busiest] = wishes;
    const idlestFirst = wishes.toReversed();
    const bounded = {
      rule: 'bounds',
      because: `the cluster must have ${min} to ${max} nodes, not ${members}`,
    } as const;
    if (busiest === undefined) return { ...bounded, members };
    const wanted = Math.min(max, members + busiest.change);
    // A member that is down may only be restarting.
    const delayMs = members + down < min ? this.#options.outAfterMs : delaysOf(this.#options, situation).replaceAfterMs;
    const isMissing = members < min && (down === 0 || nowMs - (this.#shortSinceMs ?? nowMs) >= delayMs);
    if (isMissing && wanted < min) return { ...bounded, members: min, dataCentres: [busiest.name] };
    if (wanted > members) return { ...told(busiest), members: wanted, dataCentres: [busiest.name] };
    if (starting > 0 && members > max) return { ...bounded, members: Math.max(max, members - starting) };
    if (starting > 0 && wanted < members && min < members) return { ...told(busiest), members: Math.max(min, wanted) };
    const change = describeChange(situation);
    const mayShrink = down === 0 && change === undefined;
    const large = idlestFirst.filter(({ surplus }) => surplus > 0);
    if (mayShrink && members > max && large.length > 0)
      return { ...bounded, members: members - 1, dataCentres: namesOf(large) };
    // At the maximum this also makes room for a busy data centre.
    const spare = mayShrink && members > min ? idlestFirst.filter((wish) => wish.change < 0) : [];
    if (spare[0] !== undefined) return { ...told(spare[0]), members: members - 1, dataCentres: namesOf(spare) };
    if (busiest.change > 0)
      return { members, rule: 'bounds', because: `${told(busiest).because}, but the maximum is ${max} nodes` };
    if (change !== undefined) return { members, rule: 'waits', because: change };
    const hold = holdOf(wishes, members <= min ? min : undefined);
    if (busiest.change < 0)
      return { members, rule: 'steady', because: 'every data centre is well within its targets', hold };
    return { ...told(busiest), members, ...(busiest.decision.rule === 'steady' && { hold }) };
  }
}

/** Returns the hold that ends first. @param minimum given if the cluster has no more members than that */
function holdOf(wishes: readonly Wish[], minimum: number | undefined): Hold {
  const holds = wishes.flatMap(({ name, surplus, utilisation, decision: { hold } }) =>
    hold !== undefined && (utilisation > 1 || surplus < 0 || (surplus > 0 && minimum === undefined))
      ? [{ ...hold, because: `in ${name}: ${hold.because}` }]
      : [],
  );
  const [first] = holds.sort((a, b) => (a.forMs ?? Number.MAX_VALUE) - (b.forMs ?? Number.MAX_VALUE));
  if (first !== undefined) return first;
  if (minimum !== undefined) return { by: 'minimum', because: `the minimum is ${minimum} nodes` };
  if (wishes.some(({ change }) => change < 0)) return { by: 'down', because: 'a node is down' };
  return { by: 'minimum', because: 'no data centre has more nodes than its replicas need' };
}

/** Converts the growth of a data centre to a size of the cluster. */
function growthOf({ decision: { growth }, members }: Wish, all: number, max: number): Decision['growth'] {
  return growth && all < max ? { members: Math.min(max, all + growth.members - members), ms: growth.ms } : undefined;
}

function told({ name, decision: { rule, because } }: Wish): Omit<Decision, 'members'> {
  return { rule, because: `in ${name}: ${because}` };
}

function namesOf(wishes: readonly Wish[]): string[] {
  return wishes.map(({ name }) => name);
}
