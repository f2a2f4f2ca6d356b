/**
 * The three steps of an exchange, as queries of the member table (van Renesse, Minsky, Hayden 1998; the message names
 * are Cassandra's): the digests to send, the reply to a peer's digests, and the states that a peer requested.
 */
import type { Membership, Version } from './members/membership.ts';
import { gossipLimits } from './messages/gossip-limits.ts';
import type { GossipAck } from './messages/gossip-message.ts';
import { ageAgainst, type Digest, type MemberState } from './messages/member-state.ts';
import { type Random, sample } from './random.ts';
import type { Comparison } from './summary.ts';

type Answer = Pick<GossipAck, 'digests' | 'states'>;

/** Returns the digests for a syn: this member's digest first, then those of all other members, or of a random sample if too many. */
export function digestsToShow(membership: Membership, random: Random): Digest[] {
  const room = gossipLimits.digests - 1;
  const { shared } = membership;
  const shown = shared.length <= room ? shared : sample(random, shared, room);
  return [membership.self, ...shown.map(({ state }) => state)].map((state) => toDigest(state.id, state));
}

/**
 * Compares a peer's digests with the table. Returns the digests that this member wants, and the states that the peer
 * lacks.
 */
export function answerDigests(membership: Membership, digests: readonly Digest[], random: Random): Answer {
  const states = statesWanted(membership, digests);
  // A list of the maximum length may be only a sample of the peer's table, so the peer may well know the members that it omits.
  if (digests.length < gossipLimits.digests) states.push(...unmentioned(membership, digests));
  return { digests: digestsWanted(membership, digests), states: fitting(membership, states, random) };
}

/** Like {@link answerDigests}, for a syn with a summary. The peer gets the full states of each group whose summary did not match. */
export function answerSummary(
  membership: Membership,
  digests: readonly Digest[],
  { differing }: Comparison,
  random: Random,
): Answer {
  const first = [membership.self, ...statesWanted(membership, digests)];
  return { digests: digestsWanted(membership, digests), states: withGroups(first, differing, random) };
}

/**
 * Returns the states for the ack2 after a summary: states that the peer requested, states that the peer sent in an older
 * version, and states that the peer left out of a group that still differs.
 */
export function statesAfterSummary(
  membership: Membership,
  { digests, states }: Answer,
  { differing }: Comparison,
  random: Random,
): MemberState[] {
  const sent = new Set(states.map(({ id }) => id));
  const unsent = differing.map((group) => group.filter(({ id }) => !sent.has(id)));
  return withGroups(statesWanted(membership, [...digests, ...states]), unsent, random);
}

/** Returns each local state that is newer than the peer's digest of the same member. */
export function statesWanted(membership: Membership, wanted: readonly Digest[]): MemberState[] {
  const states: MemberState[] = [];
  for (const digest of wanted) {
    const held = membership.state(digest.id);
    if (held !== undefined && ageAgainst(held, digest) === 'newer') states.push(held);
  }
  return states;
}

/** Counts the unknown members whose states are not requested only because the table is full. */
export function countTurnedAway(membership: Membership, shown: readonly Digest[]): number {
  if (membership.hasRoom) return 0;
  const unknown = shown.filter(({ id }) => id !== membership.self.id && membership.record(id) === undefined);
  return unknown.filter((digest) => isNews(membership, digest) && membership.welcomes(digest.id, digest.generation))
    .length;
}

function digestsWanted(membership: Membership, shown: readonly Digest[]): Digest[] {
  return shown
    .filter((digest) => isNews(membership, digest) && wants(membership, digest))
    .map(({ id }) => toDigest(id, membership.versionOf(id)));
}

function isNews(membership: Membership, digest: Digest): boolean {
  const held = membership.state(digest.id);
  return held === undefined || ageAgainst(held, digest) === 'older';
}

/** Returns as many distinct states as fit into a message. Groups stay together, because a partly updated group would still differ. */
function withGroups(first: readonly MemberState[], groups: Comparison['differing'], random: Random): MemberState[] {
  return [...new Set([...first, ...sample(random, groups, groups.length).flat()])].slice(0, gossipLimits.states);
}

function wants(membership: Membership, { id, generation }: Digest): boolean {
  return membership.record(id) !== undefined || (membership.welcomes(id, generation) && membership.hasRoom);
}

/** Returns the states of the members that the peer's digests omit, except members that have left. */
function unmentioned(membership: Membership, digests: readonly Digest[]): MemberState[] {
  const mentioned = new Set(digests.map((digest) => digest.id));
  const states = mentioned.has(membership.self.id) ? [] : [membership.self];
  for (const { state } of membership.shared) {
    if (state.status !== 'left' && !mentioned.has(state.id)) states.push(state);
  }
  return states;
}

/**
 * Limits the states to the number that fits into a message. It keeps this member's own state, which no peer knows better, and a
 * random sample of the other states.
 */
function fitting(membership: Membership, states: MemberState[], random: Random): MemberState[] {
  if (states.length <= gossipLimits.states) return states;
  const own = states.filter((state) => state.id === membership.self.id);
  const rest = states.filter((state) => state.id !== membership.self.id);
  return [...own, ...sample(random, rest, gossipLimits.states - own.length)];
}

export function toDigest(id: string, { generation, heartbeat }: Version): Digest {
  return { id, generation, heartbeat };
}
