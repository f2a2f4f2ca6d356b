/**
 * Asks only the nearest majority for a prepare or a hold. The last accept of a change goes to all owners and carries the whole
 * register, so the spare voters miss nothing. They are asked as soon as one of the others fails or is late. To the protocol this is
 * only a delay of their messages ("thrifty" in Moraru, Andersen and Kaminsky 2013).
 */
import { type AcceptorReply, LatencyTracker, majority } from '@kv/quorum';
import type { RegisterValue, Sleeper } from '@kv/wire';
import { forgetIn, type IsGone } from '../../base/forget-members.ts';
import type { AskVoter } from '../../cluster/consensus/register-driver.ts';
import { nearestFirst, type RequestPlan } from '../request/request-plan.ts';
import type { StrongDependencies } from './dependencies.ts';

/** The minimum wait for a voter. A shorter delay may be a pause of this process rather than a slow voter. */
const minWaitMs = 10;
/** A voter is late after this multiple of the usual round time. It is below the factor for a stalled round. */
const lateFactor = 3;
/** After a voter was late, this many requests go to all voters, because the late one may still rank first. */
const cautiousRequests = 16;

type Parts = Pick<StrongDependencies, 'alarm' | 'clock' | 'links' | 'membership' | 'responsiveness' | 'self'>;

export class SpareVoters {
  readonly #parts: Parts;
  readonly #rounds: { readonly roundMs: number };
  /** Ranks voters by the latency of accepts, which includes their disks. The latency of reads does not. */
  readonly #ranking: Parameters<typeof nearestFirst>[1] & { readonly latencies: LatencyTracker };
  /** The voters whose latency has been measured. */
  readonly #measured = new Set<string>();
  #cautionLeft = 0;

  constructor(parts: Parts, rounds: { readonly roundMs: number }) {
    const { self, clock, links, membership } = parts;
    this.#parts = parts;
    this.#rounds = rounds;
    this.#ranking = { self, clock, links, membership, latencies: new LatencyTracker() };
  }

  /** Records how long a voter took to accept, or has been waited for. */
  record(voter: string, tookMs: number, now: number): void {
    this.#measured.add(voter);
    this.#ranking.latencies.record(voter, tookMs, now);
  }

  /**
   * Wraps the function that sends one request to each voter, so that it defers those to the spare voters.
   * @param deadline of the round, in monotonic milliseconds
   */
  deferSpares(ask: AskVoter<RegisterValue>, plan: RequestPlan, deadline: number): AskVoter<RegisterValue> {
    const { alarm, clock, responsiveness, self } = this.#parts;
    const needed = majority(plan.replicas.length);
    if (needed === plan.replicas.length) return ask;
    // While CPU time is short, every voter is late now and then, and asking all of them would add a third to the work.
    const isCalm = responsiveness.loadWith(self) === 'calm';
    if (!isCalm) this.#cautionLeft = 0;
    if (this.#cautionLeft > 0) {
      this.#cautionLeft -= 1;
      return ask;
    }
    const now = clock.monotonicMs();
    const lateMs = Math.max(minWaitMs, responsiveness.timeoutFor(self, lateFactor * this.#rounds.roundMs, 1));
    // The wait must leave enough time for the rounds that follow.
    const waitMs = Math.min(lateMs, (deadline - now) / lateFactor);
    if (isCalm && waitMs < lateMs) return ask;
    const order = { replicas: plan.replicas, receiver: plan.receiver };
    nearestFirst(order, this.#ranking);
    const nearest = order.replicas.slice(0, needed);
    // The ranking puts this member first, however slow its disk is.
    if (nearest.includes(self) && this.#isSlower(self, order.replicas[needed] as string, now)) return ask;
    if (nearest.some((voter) => voter !== self && responsiveness.isOverdue(voter, waitMs))) return ask;

    /** The requests to the spare voters. Undefined once they are sent, or no longer needed. */
    let deferred: (() => void)[] | undefined = [];
    let awaited = nearest;
    /** This member is asked for a conditional accept only after another voter has accepted. */
    const asked: string[] = [];
    const end = (): (() => void)[] => {
      if (deferred === undefined) return [];
      const asks = deferred;
      deferred = undefined;
      alarm.delete(late);
      return asks;
    };
    let areSparesAsked = false;
    const askSpares = (): void => {
      areSparesAsked ||= deferred !== undefined;
      for (const each of end()) each();
    };
    const wake = (at: number): void => {
      this.#cautionLeft = cautiousRequests;
      for (const voter of awaited) if (asked.includes(voter)) this.record(voter, at - now, at);
      askSpares();
    };
    const late: Sleeper = { operationId: 0, wakesAt: now + waitMs, wake };
    alarm.add(late);
    return (to, answered, failed) => {
      if (areSparesAsked) return ask(to, answered, failed);
      if (!nearest.includes(to)) return void deferred?.push(() => ask(to, answered, failed));
      asked.push(to);
      const replied = (reply: AcceptorReply<RegisterValue>): void => {
        awaited = awaited.filter((voter) => voter !== to);
        // One refusal of the ballot ends the attempt.
        if (awaited.length === 0 || reply.type === 'outbid') end();
        answered(reply);
      };
      ask(to, replied, () => {
        askSpares();
        failed();
      });
    };
  }

  /**
   * True if one of the voters is far slower than all the others, and the lag of the event loops does not explain that. A distant voter counts
   * too, because the other two would have to sync one after the other.
   */
  hasStraggler(voters: readonly string[]): boolean {
    const { clock, links, responsiveness } = this.#parts;
    const now = clock.monotonicMs();
    return voters.some((voter) => {
      const marginMs = responsiveness.timeoutFor(voter, 1, 1) - links.roundTripMs(voter);
      return voters.every((other) => other === voter || this.#isSlower(voter, other, now, marginMs));
    });
  }

  forgetMembers(isGone: IsGone): void {
    for (const voter of this.#measured) if (isGone(voter)) this.#ranking.latencies.forget(voter);
    forgetIn(isGone, this.#measured);
  }

  #isSlower(voter: string, other: string, now: number, marginMs = 1): boolean {
    const { latencies } = this.#ranking;
    return latencies.usualMs(voter, now) > 2 * latencies.usualMs(other, now) + marginMs;
  }
}
