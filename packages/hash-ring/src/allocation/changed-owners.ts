/**
 * Derives the next owner table after a change of servers. It fills the gaps, and then a bounded local search trades
 * balance against movement. A leaving server's partitions first go to the owner of the next partition, which moves only
 * that server's copies. A joining server's partitions come from servers that own too many.
 */
import type { SpreadRule } from '../ring/spread-rule.ts';
import type { Before, Goals } from './goals.ts';
import { OwnerSearch } from './owner-search.ts';
import { Placement } from './placement.ts';
import type { RandomSequence } from './random-sequence.ts';

/** The weights of the movement cost. The search is repeated with the next lower weight until the copies are balanced. */
const movementWeights = [1, 0.5, 0.25, 0.1, 0.02];

/** The maximum number of searches for a join, each with different random numbers. */
const joinSearches = 4;
/** The fraction of a join's moved copies that may go to existing servers. */
const maxToOthers = 0.05;
/** If a larger fraction goes to existing servers, the cause is very unequal weights, not chance, so another search would not help. */
const toOthersByChance = 0.2;

/**
 * One search is enough, except for a join that moved too many copies to existing servers. That result depends on
 * chance, so the search is repeated and the best result kept.
 */
export function* changedOwners(
  goals: Goals,
  rule: SpreadRule,
  random: RandomSequence,
): Generator<void, Int32Array, void> {
  const before = goals.before;
  if (before === undefined) throw new TypeError('a change of the ring needs the previous owners');
  const isJoin = before.forced === 0 && before.gains.includes(1);
  let best = yield* searched(goals, before, rule, random);
  const mayImprove = isJoin && toOthers(best) <= toOthersByChance;
  for (let search = 1; mayImprove && search < joinSearches && toOthers(best) > maxToOthers; search++) {
    const other = yield* searched(goals, before, rule, random);
    const isBalanced = other.isBalanced(1) || !best.isBalanced(1);
    if (isBalanced && toOthers(other) < toOthers(best)) best = other;
  }
  return best.lists.owners;
}

/** Returns the fraction of the moved copies that went needlessly to servers which neither joined nor gained weight. */
function toOthers(placement: Placement): number {
  const { extraMoves, moves } = placement;
  return moves === 0 ? 0 : extraMoves / moves;
}

function* searched(
  goals: Goals,
  before: Before,
  rule: SpreadRule,
  random: RandomSequence,
): Generator<void, Placement, void> {
  const owners = drawn(inherited(before.owners), goals, random);
  const placement = new Placement(owners, rule, goals);
  for (const weight of movementWeights) {
    goals.movementWeight = weight;
    yield* new OwnerSearch(placement, goals, before, random).run();
    settleQuotas(placement);
    if (placement.isBalanced(1)) break;
  }
  return placement;
}

/** Gives each partition without an owner to the owner of the next owned partition, if any partition is owned. */
function inherited(before: Int32Array): Int32Array {
  const owners = before.slice();
  let next = owners.find((owner) => owner >= 0) ?? -1;
  for (let partition = owners.length - 1; partition >= 0; partition--) {
    const owner = owners[partition] ?? -1;
    if (owner < 0) owners[partition] = next;
    else next = owner;
  }
  return owners;
}

/**
 * Moves partitions from servers that own too many to servers that own too few, so that every server appears on the
 * ring. Only servers that gain get their full quota here; the others get at most one partition, and the search places
 * the rest better.
 */
function drawn(owners: Int32Array, goals: Goals, random: RandomSequence): Int32Array {
  const quota = goals.quotas.quota;
  const owned = new Int32Array(quota.length);
  for (const owner of owners) if (owner >= 0) owned[owner] = (owned[owner] ?? 0) + 1;
  const missing: number[] = [];
  quota.forEach((wanted, server) => {
    const has = owned[server] ?? 0;
    const joined = goals.before?.gains[server] === 1;
    const need = joined ? wanted - has : Math.min(1, wanted) - has;
    for (let i = 0; i < need; i++) missing.push(server);
  });
  const spare = shuffled([...owners.keys()], random);
  const vacated: number[] = [];
  for (const partition of spare) {
    const owner = owners[partition] ?? -1;
    if (owner >= 0 && (owned[owner] ?? 0) <= (quota[owner] ?? 0)) continue;
    if (owner >= 0) owned[owner] = (owned[owner] ?? 0) - 1;
    vacated.push(partition);
    if (vacated.length === missing.length) break;
  }
  vacated.sort((a, b) => a - b);
  shuffled(missing, random).forEach((server, i) => {
    const partition = vacated[i];
    if (partition !== undefined) owners[partition] = server;
  });
  return owners;
}

function shuffled(numbers: number[], random: RandomSequence): number[] {
  for (let i = numbers.length - 1; i > 0; i--) {
    const j = random.below(i + 1);
    [numbers[i], numbers[j]] = [numbers[j] ?? 0, numbers[i] ?? 0];
  }
  return numbers;
}

/** Meets the quotas that the search left unmet, one partition at a time, at the lowest cost. */
function settleQuotas(placement: Placement): void {
  while (placement.quotasMissed() > 0) {
    const { partitions, servers } = placement;
    let settled = false;
    for (let allowed = 1; !settled; allowed *= 4) {
      for (let partition = 0; partition < partitions && !settled; partition++) {
        const owner = placement.owner(partition);
        if (!placement.canGive(owner)) continue;
        const lost = placement.quotaChange(owner, -1);
        for (let server = 0; server < servers && !settled; server++) {
          if (server === owner || lost + placement.quotaChange(server, 1) >= 0) continue;
          settled = placement.try([[partition, server]], allowed);
        }
      }
    }
  }
}
