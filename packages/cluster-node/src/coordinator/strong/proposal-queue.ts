/**
 * Queues the changes that this member proposes, per key: two concurrent rounds would only outbid each other. The
 * changes that arrive during a round are batched into the next one. The queues of all keys share a limit of bytes.
 */
import {
  type Ballot,
  type Change,
  higherBallot,
  type Receipt,
  type RegisterFailure,
  type RegisterRequest,
  Voters,
} from '@kv/quorum';
import { primary, RequestLedger } from '@kv/quorum/internal';
import { type Accept, encodeRegisterValue, type Prepare, type RegisterValue, versionOfMeta } from '@kv/wire';
import type { IsGone } from '../../base/forget-members.ts';
import { nameOfKey } from '../../base/range.ts';
import { RoundTimer } from '../../cluster/clocks/round-timer.ts';
import { type AskVoter, driveRegister } from '../../cluster/consensus/register-driver.ts';
import { isStalePlan, planAgain } from '../request/plan-again.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import type { StrongDependencies, StrongRequest } from './dependencies.ts';
import { reassureEveryMs } from './forward-change.ts';
import { LastRounds } from './last-rounds.ts';
import { OwnCopy } from './own-copy.ts';
import { OwnPromises } from './own-promises.ts';
import { emptyReceipt, type Proposal, Round, type Waiting } from './round.ts';
import { SpareVoters } from './spare-voters.ts';
import { withPlan } from './strong-request.ts';

export { emptyReceipt, type Proposal } from './round.ts';

const maxWaitingBytes = 64 * 1024 * 1024;
/** The approximate memory of a queued change, without its value. */
const overheadBytes = 2048;
/** A round counts as stalled once the voters have taken this multiple of their usual time. Another node may then take over. */
const stalledFactor = 4;
/** How long a round waits for the other voters after one has refused its plan as stale. */
const fencedWaitMs = 100;
/** The least time that a round waits for the other voters after full disks have made it fail. */
const refusalsWaitMs = 250;

export class ProposalQueue {
  readonly #dependencies: StrongDependencies;
  /** The current round of each key. Changes that arrive meanwhile wait behind it. */
  readonly #rounds = new Map<string, Round>();
  /** The changes of each round that is about to begin. */
  readonly #forming = new Map<string, Waiting[]>();
  readonly #lastRounds: LastRounds;
  readonly #roundTimer = new RoundTimer();
  readonly #spareVoters: SpareVoters;
  readonly #ownPromises: OwnPromises;
  #waitingBytes = 0;
  #isReassuring = false;

  constructor(dependencies: StrongDependencies) {
    this.#dependencies = dependencies;
    this.#lastRounds = new LastRounds(dependencies.strategies.lastRoundsBytes);
    this.#spareVoters = new SpareVoters(dependencies, this.#roundTimer);
    this.#ownPromises = new OwnPromises(dependencies, this.#roundTimer, this.#spareVoters);
  }

  /** How long a majority of the owners usually takes to answer, in milliseconds. */
  get roundMs(): number {
    return this.#roundTimer.roundMs;
  }

  /** @param placed runs after the proposal is queued, before its round. Proposals that it adds are queued right behind */
  run(job: Proposal, placed?: () => void): void {
    const { request } = job;
    const bytes = job.bytes + overheadBytes;
    const { alarm, counters } = this.#dependencies;
    const key = nameOfKey(request.plan.recordKey);
    const round = this.#rounds.get(key);
    const hasRoom = round === undefined || this.#waitingBytes + bytes <= maxWaitingBytes;
    const failure = !this.isReachable(request.plan) ? 'too-few-voters' : hasRoom ? undefined : 'busy';
    if (failure === 'busy') counters.busyRefusals += 1;
    if (failure !== undefined) return job.done(failure, emptyReceipt(request.plan));
    const wake = (): void => this.#expire(key, waiting);
    const waiting: Waiting = { job, held: undefined, operationId: 0, wakesAt: request.deadline, wake };
    alarm.add(waiting);
    this.#waitingBytes += bytes;
    if (request.forwardedBy !== undefined) this.#reassureLater();
    const queued = round?.queued ?? this.#forming.get(key);
    if (queued !== undefined) {
      queued.push(waiting);
      return placed?.();
    }
    const batch = [waiting];
    if (placed !== undefined) {
      this.#forming.set(key, batch);
      placed();
      this.#forming.delete(key);
    }
    this.#begin(key, batch);
  }

  /** Times out the proposal with this `change`, unless it has ended or waits for a topology. */
  withdraw({ plan }: StrongRequest, change: Proposal['change']): void {
    const key = nameOfKey(plan.recordKey);
    const { batch = [], queued = [] } = this.#rounds.get(key) ?? {};
    const waiting = [...batch, ...queued].find(({ job }) => job.change === change);
    if (waiting !== undefined) this.#expire(key, waiting);
  }

  /**
   * Makes the next round of every key that the lost member owns start with a prepare phase. If that phase fails, it is certain that
   * nothing was changed.
   */
  linkLost(): void {
    this.#lastRounds.clear();
  }

  /** True if enough of the key's owners are believed reachable. */
  isReachable(plan: RequestPlan): boolean {
    const { membership, reach } = this.#dependencies;
    return plan.canFailOver === true
      ? !reach.lacksQuorum(plan)
      : membership.reachable(plan.replicas).length >= plan.needed;
  }

  forgetMembers(isGone: IsGone): void {
    this.#spareVoters.forgetMembers(isGone);
  }

  /** Like {@link roundMs}, but at least the round trip to the nearest majority of this key's owners. */
  #roundMsOf({ replicas, needed }: RequestPlan): number {
    const { links, membership } = this.#dependencies;
    return Math.max(this.roundMs, links.roundTripToNearestMs(membership.reachable(replicas), needed));
  }

  #reassureLater(): void {
    if (this.#isReassuring) return;
    this.#isReassuring = true;
    this.#dependencies.timers.set(reassureEveryMs, () => {
      this.#isReassuring = false;
      if (this.#dependencies.ready()) this.#reassure();
    });
  }

  /**
   * Tells the nodes that forwarded changes that these still wait, so that they do not take over. A takeover would outbid this
   * node and delay the other changes, whose senders would then take over too.
   */
  #reassure(): void {
    const { atomic, clock } = this.#dependencies;
    const now = clock.monotonicMs();
    for (const { batch, queued, askedAt = now, isOutbid, plan } of this.#rounds.values()) {
      const isStalled = !isOutbid && now - askedAt > stalledFactor * this.#roundMsOf(plan);
      for (const { job } of [...batch, ...queued]) {
        const { forwardedBy, startedAt } = job.request;
        if (forwardedBy === undefined) continue;
        if (!isStalled && now - startedAt >= reassureEveryMs / 2) atomic.reassure(forwardedBy);
        this.#reassureLater();
      }
    }
  }

  #begin(key: string, waiting: readonly Waiting[]): void {
    if (waiting.length === 0) return void this.#rounds.delete(key);
    const { clock, soleOwner } = this.#dependencies;
    const round = new Round(waiting, clock.monotonicMs());
    const { batch, plan } = round;
    for (const { job } of batch) this.#waitingBytes -= job.bytes + overheadBytes;
    this.#rounds.set(key, round);
    if (!soleOwner.owns(plan)) return this.#agree(key, round);
    const { request } = (batch[0] as Waiting).job;
    round.accepts.add(1);
    const write = soleOwner.change(
      [plan],
      request,
      ([current]) => [round.change(current).next],
      (outcome) => {
        round.accepts.answered(outcome === 'refused');
        if (outcome === 'failed' || outcome === 'refused') return this.#agree(key, round);
        this.#roundTimer.record(clock.monotonicMs() - round.startedAt);
        this.#ended(key, round, outcome === 'deadline' ? outcome : undefined);
      },
    );
    [round.askedAt, round.receipt, round.expire] = [round.startedAt, () => write.receipt(), () => write.expire()];
  }

  #agree(key: string, round: Round): void {
    const { ballots, random, self, strategies, timers } = this.#dependencies;
    const { batch, plan } = round;
    const last = this.#lastRounds.take(key, plan.epoch);
    const { proposer, above } = ballots.next();
    if (last === undefined && plan.replicas.includes(self)) {
      const { request } = (batch[0] as Waiting).job;
      round.preparesHere = this.#ownPromises.suffice(round, above());
      if (!round.preparesHere) round.ownCopy = new OwnCopy(this.#dependencies, request, this.#roundTimer.roundMs);
    }
    const own = round.preparesHere ? self : undefined;
    const options = { random, pauseMs: 2 * this.#roundMsOf(plan), last, own, proposer, above };
    const change = (current: RegisterValue | undefined): Change<RegisterValue, undefined> => round.change(current);
    round.expire = driveRegister({
      operation: strategies.registerOperation(new Voters(plan.replicas), change, options),
      timers,
      ask: (request) => this.#ask(round, request),
      done: (result) => {
        const failure = result.outcome === 'done' ? undefined : result.reason;
        if (failure === 'too-few-voters' && round.accepts.areUndecided && round.hasMetFullDisk)
          this.#awaitRefusals(key, round);
        else this.#ended(key, round, failure);
      },
    });
  }

  /** Waits briefly for the other voters. If all refuse, the changes are rejected instead of unknown. */
  #awaitRefusals(key: string, round: Round): void {
    const { ready, timers } = this.#dependencies;
    const waitMs = Math.max(refusalsWaitMs, stalledFactor * this.#roundMsOf(round.plan));
    const timer = timers.set(waitMs, () => (ready() ? end() : undefined));
    const end = (): void => {
      timer.cancel();
      if (this.#rounds.get(key) === round) this.#ended(key, round, 'too-few-voters');
    };
    round.expire = end;
    round.accepts.whenDecided(end);
  }

  #ask(round: Round, request: RegisterRequest<RegisterValue>): AskVoter<RegisterValue> {
    const { clock, counters, peers, self } = this.#dependencies;
    const { batch, ownCopy, plan, startedAt } = round;
    const { epoch, recordKey, needed } = plan;
    const { partition, keyspaceId, key } = recordKey;
    const { ballot } = request;
    const proposed = request.type === 'accept' ? request.value : undefined;
    const base = request.type === 'accept' ? request.base : undefined;
    const isOwnPrepare = round.preparesHere && round.askedAt === undefined;
    if (round.isOutbid) counters.operationsOutbid += 1;
    const isForMajority = round.isForMajority(proposed);
    const askedAt = clock.monotonicMs();
    round.askedAt = askedAt;
    round.isOutbid = false;
    round.offered = proposed && { ballot, value: encodeRegisterValue(proposed), epoch };
    const message: Prepare | Accept =
      round.offered === undefined
        ? { type: 'prepare', partition, key, ballot }
        : base === undefined
          ? { type: 'accept', partition, key, ballot, value: round.offered.value }
          : { type: 'accept', partition, key, ballot, value: round.offered.value, base };
    const deletes = proposed === undefined && batch.every(({ job }) => job.deletes);
    const deadline = Math.max(...batch.map(({ job }) => job.request.deadline));
    const traced = batch.find(({ job }) => job.request.origin?.traceparent !== undefined);
    const origin = (traced ?? batch[0])?.job.request.origin;
    const ledger = new RequestLedger(plan, startedAt);
    /** The number of voters that promised or accepted. */
    let agreed = 0;
    const receipt = (): Receipt => ledger.receipt({ mode: 'strict', got: agreed });
    round.receipt = receipt;
    const accepts = proposed && round.accepts;
    accepts?.add(plan.replicas.length - (base === undefined ? 0 : 1));
    const ask: AskVoter<RegisterValue> = (to, answered, failed) => {
      const voter = primary(to);
      ledger.asked(voter);
      // This member gets a conditional accept only after another voter has accepted it.
      const wasWithheld = base !== undefined && to === self;
      if (wasWithheld) accepts?.add(1);
      const sentAt = wasWithheld ? clock.monotonicMs() : askedAt;
      const own = ownCopy?.accepted;
      // The fields are listed by name: an object spread takes ten times as long.
      peers.ask<Prepare | Accept>({
        to,
        keyspaceId,
        epoch,
        quorum: plan,
        deadline,
        origin,
        message: message.type === 'prepare' ? this.#prepareFor(message, deletes, own?.ballot) : message,
        answered: (reply) => {
          const now = clock.monotonicMs();
          if (reply.outcome === 'outbid') {
            round.isOutbid ||= round.receipt === receipt;
            this.#noteRefusal(nameOfKey(recordKey), reply.promised);
            ledger.answered(voter, { answer: 'refused', reason: 'OUTBID' }, now);
            accepts?.answered(true);
            return answered({ type: 'outbid', promised: reply.promised });
          }
          agreed += 1;
          // A late answer to a finished attempt says nothing about how long rounds take.
          if (agreed === needed && round.receipt === receipt) this.#roundTimer.record(now - askedAt);
          const isPromise = reply.outcome === 'promised';
          if (!isPromise) this.#spareVoters.record(to, now - sentAt, now);
          const answer = isPromise ? 'held' : 'applied';
          const accepted = isPromise ? (reply.hasKnown === true ? own : reply.accepted) : undefined;
          const value = isPromise ? accepted?.value : proposed;
          if (value === undefined) ledger.answered(voter, { answer: 'absent' }, now);
          else ledger.answered(voter, { answer, version: versionOfMeta(value.meta) }, now);
          accepts?.answered(false);
          answered(isPromise ? { type: 'promised', accepted } : { type: 'accepted' });
        },
        failed: (answer, reason) => {
          if (isStalePlan(reason)) this.#fence(round);
          ledger.answered(voter, { answer, reason }, clock.monotonicMs());
          accepts?.answered(reason === 'DISK_FULL');
          failed();
        },
      });
    };
    if (isOwnPrepare) return this.#ownPromises.limitWait(ask, deadline);
    const askWhenRead: AskVoter<RegisterValue> =
      ownCopy === undefined ? ask : (to, answered, failed) => ownCopy.whenRead(() => ask(to, answered, failed));
    return isForMajority ? this.#spareVoters.deferSpares(askWhenRead, plan, deadline) : askWhenRead;
  }

  /**
   * Ends the round soon after a voter has refused its plan as stale. The other voters may still form a majority, but an
   * unresponsive voter must not delay the round until its deadline.
   */
  #fence(round: Round): void {
    const { ready, timers } = this.#dependencies;
    if (!round.isFenced) timers.set(fencedWaitMs, () => (ready() ? round.expire() : undefined));
    round.isFenced = true;
  }

  /** @param deletes true for a deletion. A node with a full disk promises only for deletions */
  #prepareFor(prepare: Prepare, deletes: boolean, known: Ballot | undefined): Prepare {
    const { type, partition, key, ballot } = prepare;
    if (known !== undefined) return { type, partition, key, ballot, deletes, known };
    return deletes ? { type, partition, key, ballot, deletes } : prepare;
  }

  /**
   * Makes the next round take a new ballot, even if this refusal arrives after a majority has accepted. Otherwise later rounds
   * would skip the prepare phase and stay below the voter's promise. The voter would refuse them all, including those of repair.
   */
  #noteRefusal(key: string, promised: Ballot): void {
    const round = this.#rounds.get(key);
    if (round === undefined) this.#lastRounds.forgetBelow(key, promised);
    else round.refusedBelow = higherBallot(round.refusedBelow, promised);
  }

  #ended(key: string, round: Round, failure: RegisterFailure | undefined): void {
    const { batch, offered, isFenced, refusedBelow } = round;
    if (failure === undefined && offered !== undefined) this.#lastRounds.keep(key, offered);
    if (refusedBelow !== undefined) this.#lastRounds.forgetBelow(key, refusedBelow);
    const receipt = round.receipt();
    const isUnstored = failure !== undefined && round.accepts.areAllRefused && round.hasMetFullDisk;
    this.#begin(key, round.queued);
    for (const waiting of batch) {
      this.#dependencies.alarm.delete(waiting);
      const { job, held } = waiting;
      if (failure === undefined || !isFenced) {
        job.done(failure, receipt, held, isUnstored && job.isReplanned !== true);
        continue;
      }
      // The proposal may still be accepted. Replanning is safe, because the register recognises a repeated change.
      const { request } = job;
      planAgain(this.#dependencies.follower, {
        epoch: request.plan.epoch,
        plan: () => request.planAgain(request.keyspaceId),
        planned: (plan) => this.run({ ...job, request: withPlan(request, plan), isReplanned: true }),
        refused: request.refused,
        giveUp: () => job.done(failure, receipt, held),
      });
    }
  }

  /** Ends one change at its deadline. Other changes in the round may have more time. */
  #expire(key: string, expired: Waiting): void {
    const round = this.#rounds.get(key);
    if (round === undefined) return;
    const { batch, queued } = round;
    const isInBatch = batch.includes(expired);
    // The end of the round answers the change, or replans it if the round's plan was stale.
    if (isInBatch && batch.length === 1) return round.expire();
    const { job } = expired;
    const queue = isInBatch ? batch : queued;
    queue.splice(queue.indexOf(expired), 1);
    this.#dependencies.alarm.delete(expired);
    if (!isInBatch) this.#waitingBytes -= job.bytes + overheadBytes;
    job.done('deadline', isInBatch ? round.receipt() : emptyReceipt(job.request.plan));
  }
}
