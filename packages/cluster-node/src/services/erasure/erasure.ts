/**
 * Erases deleted values from the files of all members, within `eraseWithinMs` or on request. A member that wants a pass tells the leader
 * (pass-leader.ts), and does its share of each step when the leader polls (pass-steps.ts). Between passes no member sends or writes anything.
 */
import type { BatchOperation } from '@kv/lsm-storage/core';
import {
  type CompletedErasure,
  type ErasureHold,
  type ErasurePass,
  type ErasurePoll,
  type ErasureReport,
  erasureSteps,
} from '@kv/wire/internal';
import type { Factory, Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { Timer } from '../../base/ports.ts';
import { refusal } from '../../base/refusals.ts';
import type { Handlers, Reply } from '../../cluster/calls/handler.ts';
import type { Service } from '../../cluster/service.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { ErasureStatus, ErasureWait } from './erasure-status.ts';
import {
  type Completion,
  holdOfAbsent,
  noProgress,
  PassLeader,
  type PassLeaderParts,
  takesPart,
} from './pass-leader.ts';
import type { PassSteps, PassStepsParts } from './pass-steps.ts';
import { StepRunner } from './step-runner.ts';
import type { StoredErasure, StoredErasureParts } from './stored-erasure.ts';

type ErasureParts = PassLeaderParts &
  PassStepsParts &
  StoredErasureParts &
  Uses<'faults' | 'log' | 'ready' | 'timers'> & {
    readonly leader: () => string | undefined;
    readonly strategies: {
      readonly erasureSteps: Factory<typeof PassSteps>;
      readonly storedErasure: Factory<typeof StoredErasure>;
    };
  };

/**
 * The limits of the pause between two polls of the leader. The pause is a quarter of the time that the step has taken so
 * far.
 */
const [minPauseMs, maxRequestPauseMs, maxPauseMs] = [10, 500, 3000];
/** A member that has had no poll for this long asks the leader again. */
const pollLostMs = 8000;
const askEveryMs = 1000;
/** The time of a deleted index key is that of its ballot, which wrong clocks may have pushed this far ahead. */
const ballotLeadMs = 3_600_000;
const notReady = refusal('NOT_READY', 'this node is still starting');

export class Erasure implements Service {
  readonly handlers: Handlers = {
    'erasure-wanted': {
      serve: ({ id, requestId }, _, reply) => {
        if (!this.#parts.ready()) return reply(notReady);
        this.#want(id, requestId);
        reply(this.#report());
        this.#leadIfWanted();
      },
    },
    'erasure-poll': { serve: (poll, _, reply) => this.#servePoll(poll, reply) },
  };
  readonly #parts: ErasureParts;
  readonly #stored: StoredErasure;
  /** This member wants a pass with at least this id. */
  #wantedId = 0;
  /** The id of the newest request that this member knows. */
  #requestId = 0;
  #runner: StepRunner | undefined;
  /** The last poll of the present pass, with its monotonic time. */
  #polled = { at: -Infinity, progress: noProgress };
  /** The wall clock minus the monotonic clock, at the time when the present pass read this member's clock. */
  #clockOffsetMs: number;
  #movedEpoch: number;
  #placement: string;
  #askAt = 0;
  /** True once this member has asked another one for the last completed pass. */
  #hasAsked = false;
  #isLeading = false;
  #pause: Timer | undefined;
  /** The last pass that this member has given up as its leader. */
  #abandonedId = 0;
  /** The last partial pass that this member has led, with its monotonic time. */
  #partial = { requestId: -1, at: -Infinity };

  constructor(parts: ErasureParts) {
    this.#parts = parts;
    this.#stored = parts.strategies.storedErasure(parts);
    this.#clockOffsetMs = this.#stored.clockOffsetMs;
    this.#movedEpoch = parts.topology().epoch;
    this.#placement = placementOf(parts.topology());
    const { begunPass } = this.#stored;
    if (begunPass !== undefined) this.#join(begunPass);
  }

  /**
   * Asks for a pass at full pace, which covers all deletions that were acknowledged before this call.
   * @returns the id of the request: see {@link ErasureStatus.completedId}
   * @throws RequestError NOT_READY
   */
  request(): number {
    if (!this.#parts.ready()) throw new RequestError('NOT_READY', 'this node does not serve at the moment');
    const id = this.#nextId();
    this.#hurry(id);
    return id;
  }

  /**
   * Returns true if a periodic pass is due, and records that. A store that is open for less than a tick must call this,
   * or its erasure would never be reported as overdue.
   */
  noteIfDue(): boolean {
    this.#parts.clocks.certainMs();
    const { isDue } = this.#stored;
    if (isDue) this.#stored.noteDue();
    return isDue;
  }

  /**
   * Call this before the member stops. If a periodic pass is due, runs it at full speed and returns true. Unlike {@link
   * request}, this needs no new pass if one is already running.
   */
  hurryIfDue(): boolean {
    const isDue = this.noteIfDue();
    if (!isDue) return false;
    this.#parts.leasedLogs.stopAwaitingFollowers();
    this.#hurry(this.#stored.completedId + 1);
    return true;
  }

  #hurry(requestId: number): void {
    this.#want(requestId, requestId);
    this.#askAt = 0;
    this.tick();
  }

  status(): ErasureStatus {
    const { options, topology } = this.#parts;
    const { erasedUpToMs, completed, completedId, completedIndexKeys: left, isOverdue } = this.#stored;
    const pass = this.#isPolled() ? this.#runner?.steps.pass : undefined;
    const { percent, bytesWritten } = this.#polled.progress;
    const waits = (isLasting: boolean): ErasureWait[] =>
      this.#holds()
        .filter((hold) => hold.isLasting === isLasting)
        .map(({ member, reason, message }) => ({ member: topology().member(member)?.name ?? member, reason, message }));
    return {
      ...(erasedUpToMs !== undefined && { erasedUpToMs }),
      ...(left !== undefined && {
        indexKeys: {
          ...(erasedUpToMs !== undefined && {
            erasedUpToMs: Math.min(erasedUpToMs, Math.max(0, left.oldestMs - ballotLeadMs)),
          }),
          ...(left.newestMs > 0 && { left }),
        },
      }),
      completedId,
      ...(completed !== undefined && { bytesWritten: completed.bytesWritten }),
      ...(Number.isFinite(options.eraseWithinMs) && { withinMs: options.eraseWithinMs }),
      isOverdue,
      ...(pass !== undefined && { pass: { id: pass.id, step: pass.step, share: percent / 100, bytesWritten } }),
      heldBy: waits(true),
      waitingFor: waits(false),
    };
  }

  tick(): void {
    const stored = this.#stored;
    stored.followClock();
    if (stored.isDue) {
      stored.noteDue();
      this.#want(stored.completedId + 1, 0);
    }
    if (stored.isOverdue) this.#parts.faults.report('erasure-overdue', { withinMs: this.#parts.options.eraseWithinMs });
    this.#leadIfWanted();
    void this.#askLeader();
  }

  onTopology(topology: PlacedTopology): void {
    const placement = placementOf(topology);
    if (placement !== this.#placement || isMoving(topology)) this.#movedEpoch = topology.epoch;
    this.#placement = placement;
  }

  ownRecords(): BatchOperation[] {
    return this.#stored.ownRecords();
  }

  stop(): void {
    this.#pause?.cancel();
    this.#leavePass();
  }

  #leavePass(): void {
    if (this.#runner !== undefined) this.#runner.steps.aborted = true;
    this.#runner = undefined;
  }

  get #isWanted(): boolean {
    return this.#wantedId > this.#stored.completedId;
  }

  get #completion(): Completion {
    return { completed: this.#stored.completed, indexKeys: this.#stored.completedIndexKeys };
  }

  #isPolled(): boolean {
    return this.#runner !== undefined && this.#parts.clock.monotonicMs() - this.#polled.at < pollLostMs;
  }

  #holds(): readonly ErasureHold[] {
    if (this.#isPolled()) return this.#polled.progress.holds;
    const members = this.#isWanted ? this.#parts.topology().state.members : [];
    return members.filter(({ id }) => !takesPart(this.#parts, id)).map(({ id }) => holdOfAbsent(this.#parts, id));
  }

  #want(id: number, requestId: number): void {
    this.#wantedId = Math.max(this.#wantedId, id, requestId);
    this.#requestId = Math.max(this.#requestId, requestId);
  }

  /**
   * Returns an id above those of all passes and requests that this member knows. The id also advances the hybrid logical
   * clock, so other members choose higher ids once they hear from this one.
   */
  #nextId(): number {
    const { clocks, hlc } = this.#parts;
    const id = 1 + Math.max(clocks.outgoingStamp().ms, this.#wantedId, this.#stored.completedId);
    hlc.merge({ ms: id, counter: 0 });
    return id;
  }

  #servePoll({ pass, mayRewrite, progress, ...completion }: ErasurePoll, reply: Reply): void {
    const { clock, ready } = this.#parts;
    if (!ready()) return reply(notReady);
    this.#learn(completion);
    if (pass !== undefined && pass.id > this.#stored.completedId) {
      const runner = this.#runner;
      if (
        runner === undefined ||
        isAfter(pass, runner.steps.pass) ||
        (!runner.isDone && isFaster(pass, runner.steps.pass))
      )
        this.#join(pass);
      this.#want(0, pass.requestId);
      if (this.#runner?.steps.pass.id === pass.id) {
        this.#polled = { at: clock.monotonicMs(), progress };
        if (pass.step === 'announce') this.#clockOffsetMs = this.#stored.clockOffsetMs;
        if (mayRewrite || pass.step !== 'rewrite') void this.#runner.advance();
      }
    }
    reply(this.#report(pass));
  }

  #join(pass: ErasurePass): void {
    this.#leavePass();
    this.#want(pass.id, pass.requestId);
    this.#runner = new StepRunner(this.#parts, this.#parts.strategies.erasureSteps(this.#parts, this.#stored, pass));
  }

  #learn({ completed, indexKeys }: Completion): void {
    if (completed === undefined || completed.id <= this.#stored.completedId) return;
    this.#complete(completed);
    if (indexKeys !== undefined) this.#stored.noteCompletedIndexKeys(indexKeys);
  }

  #complete(completed: CompletedErasure): void {
    const present = this.#runner?.steps.pass;
    this.#stored.noteCompleted(
      completed,
      present?.id === completed.id ? this.#clockOffsetMs : this.#stored.clockOffsetMs,
    );
    this.#parts.log.info('erasure-completed', { upToMs: completed.upToMs, bytesWritten: completed.bytesWritten });
    if (present !== undefined && present.id <= completed.id) this.#leavePass();
  }

  /** @param asked the pass of the poll. A late poll may name an earlier step than the one that this member has finished */
  #report(asked?: ErasurePass): ErasureReport {
    const { clock, clocks, topology } = this.#parts;
    const runner = this.#runner;
    const pass = runner?.steps.pass;
    return {
      type: 'erasure-report',
      pass,
      isStepDone: runner?.isDone === true && pass?.step === asked?.step && pass?.isPartial === asked?.isPartial,
      progress: runner?.progress ?? noProgress,
      completed: this.#stored.completed,
      wallMs: Math.max(0, Math.trunc(clock.wallMs())),
      certainMs: Math.trunc(clocks.certainMs()),
      stampMs: clocks.outgoingStamp().ms,
      epoch: topology().epoch,
      // While a range is moving, report a future epoch, so that the leader sees a move after the step `survey` and starts
      // again.
      movedEpoch: isMoving(topology()) ? topology().epoch + 1 : this.#movedEpoch,
      indexKeys: { completed: this.#stored.completedIndexKeys, own: runner?.steps.indexKeys },
    };
  }

  /** Tells the leader that this member wants a pass. A member that has joined lately also asks for the last completed pass. */
  async #askLeader(): Promise<void> {
    const { clock, leader, peers, self, topology } = this.#parts;
    const pass = this.#isPolled() ? this.#runner?.steps.pass : undefined;
    const isServed = pass !== undefined && pass.id >= this.#wantedId && pass.requestId >= this.#pendingRequestId();
    const wantsPass = this.#isWanted && !isServed && leader() !== self;
    const isNew = !this.#hasAsked && this.#stored.completedId === 0 && topology().state.elastic !== undefined;
    if (!(wantsPass || isNew) || clock.monotonicMs() < this.#askAt) return;
    const others = topology().state.members.filter(({ id }) => id !== self && takesPart(this.#parts, id));
    const to = (wantsPass ? others.find(({ id }) => id === leader()) : others[0])?.id;
    if (to === undefined) return;
    this.#askAt = clock.monotonicMs() + askEveryMs;
    const message = { type: 'erasure-wanted', id: this.#wantedId, requestId: this.#requestId } as const;
    const report = await peers.call({ to, keyspaceId: 0, message });
    if (report.type === 'error' || !this.#parts.ready()) return;
    this.#hasAsked = true;
    this.#learn({ completed: report.completed, indexKeys: report.indexKeys?.completed });
  }

  #pendingRequestId(): number {
    return this.#requestId > this.#stored.completedId ? this.#requestId : 0;
  }

  #mayLead(): boolean {
    const { leader, ready, self } = this.#parts;
    return this.#isWanted && ready() && leader() === self;
  }

  #leadIfWanted(): void {
    if (this.#isLeading || !this.#mayLead()) return;
    this.#isLeading = true;
    void this.#lead().finally(() => (this.#isLeading = false));
  }

  /** Leads one pass until it completes or fails. All requests that arrive meanwhile share the next pass. */
  async #lead(): Promise<void> {
    const { clock, options, peers, timers, topology } = this.#parts;
    const mayBePartial = (): boolean =>
      leader.pass.requestId > this.#partial.requestId ||
      clock.monotonicMs() - this.#partial.at > options.eraseWithinMs / 2;
    const leader = new PassLeader(this.#parts, this.#passToLead(), mayBePartial);
    const heard = ({ completed, indexKeys, pass }: ErasureReport): void => {
      if (!this.#parts.ready()) return;
      this.#learn({ completed, indexKeys: indexKeys?.completed });
      if (pass !== undefined) this.#want(pass.id, pass.requestId);
    };
    while (this.#mayLead() && leader.pass.id > this.#stored.completedId) {
      leader.hurryFor(this.#pendingRequestId());
      const { id, isPartial: wasPartial, requestId } = leader.pass;
      const outcome = await leader.poll(this.#completion, heard);
      // A partial pass does not rewrite the files for a request that came after its rewrite began.
      if (leader.pass.isPartial)
        this.#partial = { requestId: wasPartial ? this.#partial.requestId : requestId, at: clock.monotonicMs() };
      if (outcome === 'again' || outcome === 'stuck') return void (this.#abandonedId = id);
      if (!this.#parts.ready()) return;
      if (typeof outcome === 'object') {
        const poll = { type: 'erasure-poll', mayRewrite: false, progress: noProgress, ...outcome } as const;
        const members = topology().state.members.map((member) => member.id);
        return void (await peers.askAll(
          members.filter((member) => takesPart(this.#parts, member)),
          () => poll,
          askEveryMs,
        ));
      }
      const pauseMs = Math.min(
        (clock.monotonicMs() - leader.stepBegunAt) / 4,
        requestId > 0 ? maxRequestPauseMs : maxPauseMs,
      );
      if (outcome === 'waiting')
        await new Promise<void>((resume) => (this.#pause = timers.set(Math.max(minPauseMs, pauseMs), resume)));
    }
  }

  /**
   * Returns the pass to lead. A new leader resumes a pass that has reached its last step, because that step may take
   * hours. The only member of a cluster also resumes a pass in which it was still reading keys.
   */
  #passToLead(): ErasurePass {
    const present = this.#runner?.steps.pass;
    const isResumable = present?.step === 'rewrite' || present?.id === this.#stored.sweep?.pass.id;
    if (present !== undefined && isResumable && !present.isPartial && present.id > this.#abandonedId) return present;
    const unknown = { upToMs: 0, certainMs: 0, stampMs: 0, epoch: 0 };
    const [leader, requestId] = [this.#parts.self, this.#pendingRequestId()];
    return { id: this.#nextId(), leader, requestId, step: 'announce', isPartial: false, ...unknown };
  }
}

/** If two passes have the same id, a member keeps the pass that it heard of first. */
function isAfter(pass: ErasurePass, other: ErasurePass): boolean {
  if (pass.id !== other.id) return pass.id > other.id;
  return pass.leader === other.leader && erasureSteps.indexOf(pass.step) > erasureSteps.indexOf(other.step);
}

/**
 * True if a request has lifted the speed limit of a rewrite. The member then resumes the rewrite instead of restarting
 * it.
 */
function isFaster(pass: ErasurePass, other: ErasurePass): boolean {
  const isSame = pass.id === other.id && pass.leader === other.leader;
  return isSame && pass.step === 'rewrite' && pass.requestId > 0 && other.requestId === 0;
}

function isMoving({ state }: PlacedTopology): boolean {
  return (state.elastic?.moving.length ?? 0) > 0;
}

/** Returns a value that changes with each join, removal and split. */
function placementOf({ state }: PlacedTopology): string {
  return `${state.partitions} ${state.members.map(({ id }) => id).join()}`;
}
