/**
 * Chooses the peers of a round as Cassandra does, plus one suspected member, which can best refute the suspicion:
 *
 *     fanout members that are alive or suspect,
 *     one suspected member,
 *     one member that is down, with probability down / (reachable + 1),
 *     one seed if none is among these, with probability seeds / (reachable + down), always if no member is reachable.
 *
 * The last two reunite the parts of a partitioned cluster. If some seeds have no known member at their address, only those seeds
 * are considered. A part that was never heard from is not listed as down, and if every member is a seed, contacting a reachable
 * one would never find it.
 */
import type { ExpiredMembers } from './members/expired-members.ts';
import type { MemberRecord } from './members/member-record.ts';
import type { Membership } from './members/membership.ts';
import { pickOne, type Random, sample } from './random.ts';

/** The destination of a message. The id of a seed is unknown until the seed answers. */
export interface Peer {
  readonly id: string | null;
  readonly address: string;
}

/** The peers of one round, each once. */
export interface RoundPeers {
  readonly peers: readonly Peer[];
  /** The number of peers that are believed alive, and so are expected to reply. */
  readonly alive: number;
}

export class Seeds {
  readonly #addresses: readonly string[];
  readonly #membership: Membership;
  #candidates: readonly string[] = [];
  /** The revision of the member table from which the cached seed candidates were computed. */
  #revision = -1;

  constructor(addresses: readonly string[], membership: Membership) {
    this.#addresses = addresses;
    this.#membership = membership;
  }

  candidates(): readonly string[] {
    const { others, revision, self } = this.#membership;
    if (revision === this.#revision) return this.#candidates;
    this.#revision = revision;
    const seeds = this.#addresses.filter((seed) => seed !== self.address);
    return (this.#candidates = seedCandidates(others, seeds));
  }
}

/** Returns the seeds that have no known member at their address, or all seeds if every seed is known. */
export function seedCandidates(others: readonly MemberRecord[], seeds: readonly string[]): readonly string[] {
  const heard = new Set(others.map(({ state }) => state.address));
  const unheard = seeds.filter((seed) => !heard.has(seed));
  return unheard.length > 0 ? unheard : seeds;
}

/**
 * Picks an expired member to contact, so that a partition heals even if it has outlasted `downRetentionMs` and the seeds are
 * gone. All reachable members together contact about one expired member per round.
 */
export function chooseExpired(expired: ExpiredMembers, reachable: number, random: Random): Peer | undefined {
  if (random.next() >= 1 / (reachable + 1)) return undefined;
  // Recently expired members are more likely, so that thousands of dead members do not hide the other side of a partition.
  const draw = random.next();
  return expired.list().at(-1 - Math.floor(draw * draw * draw * expired.size));
}

/** Draws the peers of a round from `others` and the {@link seedCandidates}. The order of `others` must be deterministic. */
export function choosePeers(
  others: readonly MemberRecord[],
  candidates: readonly string[],
  fanout: number,
  random: Random,
): RoundPeers {
  const down: MemberRecord[] = [];
  const suspects: MemberRecord[] = [];
  const reachable: MemberRecord[] = [];
  for (const record of others) {
    if (record.leftAt !== null) continue;
    const { liveness } = record.liveness;
    (liveness === 'down' ? down : reachable).push(record);
    if (liveness === 'suspect') suspects.push(record);
  }

  const chosen = new Set(sample(random, reachable, fanout));
  const suspect = pickOne(random, suspects);
  if (suspect !== undefined) chosen.add(suspect);
  if (random.next() < down.length / (reachable.length + 1)) {
    const unreachable = pickOne(random, down);
    if (unreachable !== undefined) chosen.add(unreachable);
  }

  const peers: Peer[] = [...chosen].map(({ state }) => ({ id: state.id, address: state.address }));
  const seeded = peers.some((peer) => candidates.includes(peer.address));
  const urge = reachable.length === 0 ? 1 : candidates.length / (reachable.length + down.length);
  const seed = !seeded && random.next() < urge ? pickOne(random, candidates) : undefined;
  if (seed !== undefined) {
    peers.push({ id: others.find(({ state }) => state.address === seed)?.state.id ?? null, address: seed });
  }
  const alive = [...chosen].filter((record) => record.liveness.liveness === 'alive').length;
  return { peers, alive };
}
