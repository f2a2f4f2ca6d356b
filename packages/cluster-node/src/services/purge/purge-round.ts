/**
 * One attempt of the first owner of a range to have its purge watermark raised. In this order, each step only once all of the
 * one before is durable, and only if this owner can be compared with each of the others: else what was sealed would be refused
 * for long, and nothing would come of it.
 *
 * 1. Every member of the cluster takes no hint up to the stamp any more, and keeps none.
 * 2. Every owner takes no write up to it from outside. From here on nothing stamped so can appear anywhere but by repair.
 * 3. This owner is compared with each of the others, and so has the newest of all that they have; and then once more, and so
 *    each of the others has it too.
 * 4. The watermark holds, for whoever hears of it: every other owner, and this one last, so that a round is made again
 *    until all have.
 *
 * Whatever fails leaves the watermark where it was. What was sealed stays sealed, which refuses only what is older than anybody
 * should still be writing.
 */
import type { Stamp } from '@kv/quorum';
import type { Message, PurgeHints, PurgeRaise, PurgeSeal, Refusal } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { Range } from '../../base/range.ts';
import { refusal } from '../../base/refusals.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import { isPlausibleBallot } from '../../cluster/clocks/ballot-source.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { kindIn, ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { sealedBallot } from '../../replica/ranges/range-records.ts';
import type { Watermarks } from '../../replica/ranges/watermarks.ts';
import type { HintStore } from '../handoff/hint-store.ts';

type PurgeRequest = PurgeHints | PurgeSeal | PurgeRaise;
interface PurgeServerParts extends Uses<'hlc' | 'options' | 'self'> {
  readonly clocks: MemberClocks;
  readonly hints: HintStore;
  readonly topology: () => PlacedTopology;
  readonly watermarks: Watermarks;
}

export interface PurgeRoundDependencies extends Uses<'clock' | 'self'> {
  readonly membership: Membership;
  readonly peers: PeerRequests;
  /** What this member does for such rounds, its own included. */
  readonly server: PurgeServer;
  /** Compares the range with another owner and repairs what differs. `done`: whether both are now the same. */
  readonly compare: (range: Range, peer: string, done: (confirmed: boolean) => void) => void;
  /** Whether this member itself has counted and can read all that it stores of the range. */
  readonly canCompare: (range: Range) => boolean;
  readonly requestTimeoutMs: number;
}

export interface PurgePlan {
  readonly range: Range;
  readonly upTo: Stamp;
  /** Of the cluster. */
  readonly members: readonly string[];
  readonly owners: readonly string[];
}

/** Who kept the watermark from rising, and why: `MEMBER_AWAY`, `HINTS_KEPT`, `NOT_COMPARED`, or a code of the member. */
export interface HeldBack {
  readonly member: string;
  readonly reason: string;
}

export class PurgeRound {
  readonly #dependencies: PurgeRoundDependencies;
  readonly #plan: PurgePlan;
  readonly #done: (heldBack: HeldBack | undefined) => void;

  /** `done` is called once: with nothing when the watermark has risen. */
  constructor(dependencies: PurgeRoundDependencies, plan: PurgePlan, done: (heldBack: HeldBack | undefined) => void) {
    this.#dependencies = dependencies;
    this.#plan = plan;
    this.#done = done;
  }

  start(): void {
    void this.#go().then(this.#done);
  }

  async #go(): Promise<HeldBack | undefined> {
    const { self } = this.#dependencies;
    const { members, owners } = this.#plan;
    const others = owners.filter((owner) => owner !== self);
    return (
      (await this.#compare(others)) ??
      (await this.#ask(members, 'purge-hints')) ??
      (await this.#ask(owners, 'purge-seal')) ??
      (await this.#compare(others)) ??
      (await this.#compare(others)) ??
      (await this.#ask(others, 'purge-raise')) ??
      (await this.#ask([self], 'purge-raise'))
    );
  }

  async #ask(members: readonly string[], type: PurgeRequest['type']): Promise<HeldBack | undefined> {
    const { clock, membership, peers, requestTimeoutMs } = this.#dependencies;
    const away = members.find((member) => membership.stateOf(member) !== 'alive');
    if (away !== undefined) return { member: away, reason: 'MEMBER_AWAY' };
    const { range, upTo } = this.#plan;
    const message = { type, partition: range.partition, upTo };
    const deadline = clock.monotonicMs() + requestTimeoutMs;
    const ask = async (member: string): Promise<HeldBack | undefined> => {
      const answer = await peers.call({ to: member, keyspaceId: range.keyspaceId, message, deadline });
      if (answer.type === 'error') return { member, reason: answer.code };
      return answer.outcome === 'clear' ? undefined : { member, reason: 'HINTS_KEPT' };
    };
    return (await Promise.all(members.map(ask))).find((heldBack) => heldBack !== undefined);
  }

  /** One after the other: repair is never urgent. */
  async #compare(others: readonly string[]): Promise<HeldBack | undefined> {
    const { compare, canCompare, self } = this.#dependencies;
    const { range } = this.#plan;
    for (const peer of others) {
      const isConfirmed = await new Promise<boolean>((done) => compare(range, peer, done));
      if (!isConfirmed) return { member: canCompare(range) ? peer : self, reason: 'NOT_COMPARED' };
    }
    return undefined;
  }
}

/**
 * Serves purge rounds, also those of this member: seals a range, tells whether this member keeps old hints for it, and raises its
 * watermark.
 */
export class PurgeServer {
  readonly #parts: PurgeServerParts;

  constructor(parts: PurgeServerParts) {
    this.#parts = parts;
  }

  /** @param range its keyspace exists: the caller has checked that */
  take(range: Range, request: Pick<PurgeRequest, 'type' | 'upTo'>, reply: (message: Message) => void): void {
    const { watermarks, hints } = this.#parts;
    const { type, upTo } = request;
    const refused = this.#refusalOf(range, request);
    if (refused !== undefined) return reply(refused);
    const taken = (durable: boolean): void => {
      if (!durable) return reply(refusal('STORAGE_FAILED', 'this member could not make it durable'));
      const answer = (isHeld: boolean): void => reply({ type: 'purge-reply', outcome: isHeld ? 'held' : 'clear' });
      if (type === 'purge-hints') void hints.keepsUpTo(range, upTo).then(answer);
      else answer(false);
    };
    if (type === 'purge-hints') watermarks.sealHints(range, upTo, taken);
    else if (type === 'purge-seal') watermarks.seal(range, upTo, taken);
    else watermarks.raise(range, upTo, taken);
  }

  /** Every member seals its hints. Only owners seal the range itself, and raise its watermark. */
  #refusalOf(range: Range, { type, upTo }: Pick<PurgeRequest, 'type' | 'upTo'>): Refusal | undefined {
    const { clocks, hlc, options, self, topology } = this.#parts;
    if (range.partition >= topology().state.partitions) return refusal('UNKNOWN_KEYSPACE', 'there is no such range');
    if (type !== 'purge-hints' && !ownersIn(topology(), range).includes(self)) {
      return refusal('NOT_AN_OWNER', `this member does not own partition ${range.partition}`);
    }
    // The seal of a strong range is only a ballot, which proposers can outbid. So it is refused only if it is too high for them.
    const isMereBallot = type === 'purge-seal' && kindIn(topology(), range) === 'strong';
    if (isMereBallot && isPlausibleBallot(sealedBallot(upTo), hlc.latest)) return undefined;
    // Half of the age, so that clocks may differ by the other half.
    const minAgeMs = options.purgeAfterMs / 2;
    // One member whose clock is far ahead must not close the range to everybody.
    if (upTo.ms <= clocks.certain.nowMs() - minAgeMs) return undefined;
    return refusal('STAMP_TOO_YOUNG', `${upTo.ms} is not ${minAgeMs} ms ago by this member's clock`);
  }
}
