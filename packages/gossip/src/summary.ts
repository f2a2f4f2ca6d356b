/**
 * Describes the table of members in about four bits for each, where a digest takes 32 bytes.
 *
 * Two tables nearly always hold the same states, but for heartbeats that differ by one or two. So a summary has only the
 * last octal digit of each heartbeat, and the reader takes the heartbeat nearest to its own that ends in this digit. A
 * hash of the whole states then tells it whether it has guessed all of them right.
 *
 * The members are divided into groups by their ids, each with a hash of its own. A member that has joined, restarted or
 * moved, or a heartbeat that is further off, spoils only one group. The states of that group are then sent in full.
 */
import type { Membership } from './members/membership.ts';
import { gossipLimits } from './messages/gossip-limits.ts';
import type { GroupSummary } from './messages/gossip-message.ts';
import type { MemberState } from './messages/member-state.ts';

/** The average size of a group. A larger group spreads the cost of its hash over more members, but costs more when it differs. */
const membersInGroup = 64;

/** The differences between a peer's summary and this member's table. */
export interface Comparison {
  /** The peer's states that have a higher heartbeat. */
  readonly newer: readonly MemberState[];
  /** This member's states in each group whose summary did not match. */
  readonly differing: readonly (readonly MemberState[])[];
}

interface Group {
  /** Sorted by id. */
  readonly members: { readonly state: MemberState }[];
  /** The hash of the members' states without their heartbeats. */
  readonly hash: Hash;
}

export class Summaries {
  readonly #membership: Membership;
  #groups: readonly Group[] = [];
  /** The revision of the table from which the groups were made. */
  #revision = -1;

  constructor(membership: Membership) {
    this.#membership = membership;
  }

  /** @param count the number of groups. A reply must use as many groups as the peer's summary */
  summarize(count: number = this.#fittingCount()): GroupSummary[] {
    return this.#groupsOf(count).map(({ members, hash: begun }) => {
      const hash = begun.copy();
      const digits: number[] = [];
      for (const { state } of members) {
        hash.add(state.heartbeat);
        digits.push(state.heartbeat & 7);
      }
      // If the digits are truncated, no peer can decode the group, so its states are sent in full.
      return { hash: hash.value, digits: digits.slice(0, gossipLimits.digits) };
    });
  }

  compare(summary: readonly GroupSummary[]): Comparison {
    const newer: MemberState[] = [];
    const differing: MemberState[][] = [];
    for (const [index, group] of this.#groupsOf(summary.length).entries()) {
      const found = newerIn(summary[index] as GroupSummary, group);
      if (found === undefined) differing.push(group.members.map(({ state }) => state));
      else newer.push(...found);
    }
    return { newer, differing };
  }

  #fittingCount(): number {
    return Math.min(gossipLimits.summary, Math.ceil((this.#membership.others.length + 1) / membersInGroup));
  }

  /** Divides the members into `count` groups. Members that have left are excluded, because each peer drops them at a different time. */
  #groupsOf(count: number): readonly Group[] {
    const membership = this.#membership;
    if (count === 0) return [];
    if (count === this.#groups.length && membership.revision === this.#revision) return this.#groups;
    const groups = Array.from({ length: count }, (): Group => ({ members: [], hash: new Hash() }));
    for (const member of membership.all()) {
      const { id, generation, status, address } = member.state;
      if (status === 'left') continue;
      const group = groups[new Hash().addText(id).value % count] as Group;
      group.members.push(member);
      group.hash.addText(id).add(generation).addText(status).addText(address);
    }
    this.#revision = membership.revision;
    return (this.#groups = groups);
  }
}

/** Returns the peer's newer states in the group, or undefined if the states differ in anything but a few heartbeats each. */
function newerIn(theirs: GroupSummary, { members, hash: begun }: Group): MemberState[] | undefined {
  if (theirs.digits.length !== members.length) return undefined;
  const hash = begun.copy();
  const newer: MemberState[] = [];
  for (let index = 0; index < members.length; index += 1) {
    const { state } = members[index] as Group['members'][number];
    // How far the peer's heartbeat is ahead, from -3 to 4, inferred from its last octal digit.
    const lead = (((theirs.digits[index] as number) - state.heartbeat + 3) & 7) - 3;
    const heartbeat = state.heartbeat + lead;
    hash.add(heartbeat);
    if (lead <= 0) continue;
    // Copy field by field, because an object spread is slow and this runs for every heartbeat of every member.
    newer.push({ id: state.id, generation: state.generation, heartbeat, status: state.status, address: state.address });
  }
  return hash.value === theirs.hash ? newer : undefined;
}

/** A hash of two 32-bit halves, each mixed by multiply and xorshift. It is part of the protocol: peers must compute the same values. */
class Hash {
  #low = 0x243f6a88;
  #high = 0x13198a2e;

  /** The hash as a 48-bit integer. */
  get value(): number {
    return (this.#high >>> 16) * 2 ** 32 + (this.#low >>> 0);
  }

  /** Only the lowest 32 bits of the number count. */
  add(number: number): this {
    const low = Math.imul(this.#low ^ number, 0x85ebca6b);
    const high = Math.imul(this.#high ^ low, 0xc2b2ae35);
    this.#high = high ^ (high >>> 16);
    this.#low = ((low ^ (low >>> 13)) + this.#high) | 0;
    return this;
  }

  addText(text: string): this {
    for (let index = 0; index < text.length; index += 1) this.add(text.charCodeAt(index));
    return this.add(text.length);
  }

  copy(): Hash {
    const copy = new Hash();
    copy.#low = this.#low;
    copy.#high = this.#high;
    return copy;
  }
}
