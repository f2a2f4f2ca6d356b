/**
 * The three steps of an exchange, as queries of the member table (van Renesse, Minsky, Hayden 1998; the message names
 * are Cassandra's): the digests to send, the reply to a peer's digests, and the states that a peer requested.
 */
import type { Membership, Version } from './members/membership.ts';
import { gossipLimits } from './messages/gossip-limits.ts';
import { ageAgainst, type Digest, type MemberState } from './messages/member-state.ts';
import { type Random, sample } from './random.ts';

/** The digests that open an exchange: this member's first, then all others, or a random sample that fits. */
export function digestsToShow(membership: Membership, random: Random): Digest[] {
  const room = gossipLimits.digests - 1;
  const { others } = membership;
  const shown = others.length <= room ? others : sample(random, others, room);
  return [membership.self, ...shown.map(({ state }) => state)].map((state) => toDigest(state.id, state));
}

/**
 * Compares a peer's digests with the table. Returns the digests that this member wants, and the states that the peer
 * lacks.
 */
export function answerDigests(
  membership: Membership,
  digests: readonly Digest[],
  random: Random,
): { wanted: Digest[]; states: MemberState[] } {
  const wanted: Digest[] = [];
  const lacking: MemberState[] = [];
  for (const digest of digests) {
    const held = membership.state(digest.id);
    const age = held === undefined ? 'older' : ageAgainst(held, digest);
    if (held !== undefined && age === 'newer') lacking.push(held);
    else if (age === 'older' && wants(membership, digest))
      wanted.push(toDigest(digest.id, membership.versionOf(digest.id)));
  }
  // A full list may be only a sample of the peer's table, so a missing member means nothing.
  if (digests.length < gossipLimits.digests) lacking.push(...unmentioned(membership, digests));
  return { wanted, states: fitting(membership, lacking, random) };
}

/** Returns the states that are newer than the digests which a peer requested. */
export function statesWanted(membership: Membership, wanted: readonly Digest[]): MemberState[] {
  const states: MemberState[] = [];
  for (const digest of wanted) {
    const held = membership.state(digest.id);
    if (held !== undefined && ageAgainst(held, digest) === 'newer') states.push(held);
  }
  return states;
}

function wants(membership: Membership, digest: Digest): boolean {
  return membership.record(digest.id) !== undefined || membership.welcomes(digest.id, digest.generation);
}

/** Members that the peer does not know at all, except those that have left. */
function unmentioned(membership: Membership, digests: readonly Digest[]): MemberState[] {
  const mentioned = new Set(digests.map((digest) => digest.id));
  const states = mentioned.has(membership.self.id) ? [] : [membership.self];
  for (const { state } of membership.others) {
    if (state.status !== 'left' && !mentioned.has(state.id)) states.push(state);
  }
  return states;
}

/**
 * Limits the states to what a message holds: this member's own, of which no peer has a newer one, and a random sample
 * of the others.
 */
function fitting(membership: Membership, states: MemberState[], random: Random): MemberState[] {
  if (states.length <= gossipLimits.states) return states;
  const own = states.filter((state) => state.id === membership.self.id);
  const rest = states.filter((state) => state.id !== membership.self.id);
  return [...own, ...sample(random, rest, gossipLimits.states - own.length)];
}

function toDigest(id: string, { generation, heartbeat }: Version): Digest {
  return { id, generation, heartbeat };
}
