/**
 * Drives one request until it is settled: sends its attempts over sessions, retries, hedges, and passes answers to its
 * judge. It never claims more than it knows: a write that one node may have applied is `unknown`, even if another
 * refused it.
 */
import { nextHedgeCheck } from '@kv/quorum/internal';
import type { Alarm, Frame, Message, Sleeper } from '@kv/wire';
import { waitShare, webFeatures } from '@kv/wire/internal';
import type { ClientPorts, Timer } from '../transport/ports.ts';
import type { LossCause, PendingRequest, RequestHeader, Session, Waiter } from '../transport/session.ts';
import { isOverloaded } from '../transport/sessions.ts';
import { closedError, KvError, messageOf, shedError } from '../values/errors.ts';
import { Attempts, type Candidates, hasLeft, maxHedgeDelayMs } from './attempts.ts';
import { abortError, type CallContext } from './call-context.ts';
import { candidatesFor } from './candidates.ts';
import { EarlyHedge, type EarlyHedgeDependencies } from './early-hedge.ts';
import { goneOr } from './keyspace-gone.ts';
import {
  lostLinkError,
  type Request,
  type RequestHistory,
  type RequestProgress,
  timeoutError,
  type Verdict,
  writeError,
} from './request.ts';
import type { Queued } from './send-queue.ts';
import { onAbort } from './signals.ts';
import { SilenceWatch } from './silence-watch.ts';
import type { WriteClock } from './write-clock.ts';

/** Shared by all requests of a client. */
export interface RequestDriverDependencies extends EarlyHedgeDependencies {
  readonly ports: ClientPorts;
  readonly alarm: Alarm;
  /** The addresses that the client was given. They may be the only ones that it can reach. */
  readonly seeds: readonly string[];
  /** The error for a client whose cluster is gone, if these addresses have all failed and another cluster answers at a seed. */
  readonly replaced: (tried: () => readonly string[]) => KvError | undefined;
  readonly clock: Pick<WriteClock, 'latest' | 'observed' | 'refusedAsAhead' | 'leadBy'>;
}

const maxHeadStartMs = 100;
const never = Number.POSITIVE_INFINITY;
/** A node refuses a stamp that is too far ahead, or so old that an earlier write with it may be forgotten. */
const stampRefusals: ReadonlySet<string> = new Set(['STAMP_TOO_FAR_AHEAD', 'OPERATION_FORGOTTEN', 'WRITE_TOO_OLD']);
const strongWrites: ReadonlySet<string> = new Set(['change', 'ordered-changes', 'atomic-change']);

/** How much sooner than the call an attempt times out at its node. */
function headStartMs(remainingMs: number): number {
  return Math.min(maxHeadStartMs, remainingMs / 10);
}

/** Runs the request once the send queue admits it. Rejects with a KvError, or KeyspaceGone. */
export function runRequest<Result>(
  dependencies: RequestDriverDependencies,
  request: Request<Result>,
  call: CallContext,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    dependencies.queue.enter(new RequestDriver(dependencies, request, call, resolve, reject));
  });
}

class RequestDriver<Result> implements Queued, Sleeper, Waiter, Candidates, RequestProgress {
  operationId = 0;
  readonly request: Request<Result>;
  readonly call: CallContext;
  readonly refuse: (error: unknown) => void;
  readonly #resolve: (result: Result) => void;
  readonly #dependencies: RequestDriverDependencies;
  readonly #attempts: Attempts;
  /** The attempts that were sent, in that order. Undefined before the first one. */
  #sent: PendingRequest[] | undefined;
  #beganAt = 0;
  /** False while the request waits in the send queue, and once it is settled. */
  #isRunning = false;
  /** The milliseconds that the call had left when the request began. */
  #timeMs = 0;
  /** The attempt that waits until its link is open and has room. There is at most one. */
  #unsent: PendingRequest | undefined;
  #forgetSignal: (() => void) | undefined;
  /** When `#countBusyTime` last ran. */
  #busySince = 0;
  /** The backoff before the next attempt. */
  #pause: Timer | undefined;
  readonly #silence = new SilenceWatch();
  readonly #earlyHedge: EarlyHedge;
  /** A write fails if it is still unsent at this moment. */
  #sendBy = never;
  /** Shared by all attempts. Replaced only while no node can have applied it, so that a write never has two versions. */
  #message: Message | undefined;
  #lastError: KvError | undefined;
  /** Set once further attempts are useless. The request then only waits for those in flight. */
  #finalError: KvError | undefined;
  /** The number of attempts whose node rejected the client's credentials. */
  #authFailures = 0;
  /** The number of attempts that were sent and are not known to be harmless. */
  #uncertain = 0;
  /** True if a strong key has refused the stamp as too old. The next attempt gets a new one when it is sent. */
  #isForgotten = false;
  #settled = false;

  constructor(
    dependencies: RequestDriverDependencies,
    request: Request<Result>,
    call: CallContext,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
  ) {
    this.#dependencies = dependencies;
    this.request = request;
    this.call = call;
    this.#resolve = resolve;
    this.refuse = reject;
    this.#attempts = new Attempts(this, dependencies.ports.random);
    this.#earlyHedge = new EarlyHedge(dependencies, request);
    if (request.sharing !== undefined) request.sharing.progress = this;
  }

  candidates(): readonly string[] {
    return candidatesFor(this.#dependencies, this.request, this.#message);
  }

  /**
   * Under overload, a write waits for a node that refuses it promptly as busy. At a node that is behind, it would end as unknown. After
   * any other error the write tries all nodes, because the prompt one may never take it.
   */
  isLastResort(address: string): boolean {
    const { sessions, queue } = this.#dependencies;
    if (sessions.isUnreached(address)) return true;
    if (this.request.kind !== 'write' || (this.#lastError?.code ?? 'BUSY') !== 'BUSY') return false;
    return isOverloaded(queue, this.#now()) && sessions.isBehind(address);
  }

  begin(): void {
    const { signal, timeoutMs } = this.call;
    this.#beganAt = this.#now();
    this.#isRunning = true;
    this.#busySince = this.#beganAt;
    this.#timeMs = this.#remainingMs;
    this.#dependencies.alarm.add(this);
    if (this.#message === undefined) this.#buildMessage();
    if (this.#settled) return;
    this.#dependencies.hedges.earn();
    const abort = (): void => this.#fail(abortError(this.call));
    if (signal?.aborted === true) return abort();
    if (this.#timeMs < 1) {
      return this.#fail(new KvError('TIMEOUT', `the ${timeoutMs} ms were over before the request was sent`));
    }
    if (signal !== undefined) this.#forgetSignal = onAbort(signal, abort);
    this.#tryNext();
  }

  #buildMessage(): void {
    try {
      this.#message = this.request.message();
    } catch (error) {
      this.#finish(() => this.refuse(error));
    }
  }

  get wakesAt(): number {
    return Math.min(this.call.deadline, this.#silence.checkAt, this.#earlyHedge.checkAt, this.#sendBy);
  }

  wake(now: number): void {
    this.#failIfOver(now);
    if (this.#settled) return;
    if (this.#sendBy > now) {
      this.#hedgeIfSilent(now);
      if (this.#earlyHedge.checkAt <= now) this.#hedgeIfLate(now);
    } else {
      this.#sendBy = never;
      if (this.#isWaitingToSend) this.#fail(this.#dependencies.sessions.outage() ?? shedError);
    }
  }

  /** Checks the deadline twice, because time at busy nodes may postpone it. */
  #failIfOver(now: number): void {
    if (this.call.deadline <= now) this.#countBusyTime(false);
    if (this.call.deadline <= now) this.#fail(this.#finalError ?? timeoutError(this.call.timeoutMs, this.history));
  }

  #tryNext(at?: string): void {
    const to = this.#settled ? undefined : this.#attempts.next(at);
    if (to !== undefined) this.#send(to);
  }

  /**
   * After `BUSY`, a hedged request waits for its attempt at another node that answers. Otherwise it would go from one busy node to the
   * next with an attempt always in flight, and end as unknown.
   */
  #backOff(forMs: number, isBusy: boolean): void {
    if (this.#settled) return;
    this.#stopHedging();
    this.#pause?.cancel();
    this.#pause = this.#dependencies.ports.timers.set(forMs, () => {
      // A busy process may run this timer after the deadline, and before the alarm.
      this.#failIfOver(this.#now());
      if (isBusy && this.#sent?.some((pending) => this.#mayAnswer(pending)) === true) this.#backOff(forMs, true);
      else this.#tryNext();
    });
  }

  #mayAnswer({ session, sentAt }: PendingRequest): boolean {
    return (
      this.#attempts.isInFlight(session.address) && session.heardAt > Math.max(sentAt, this.#now() - maxHedgeDelayMs)
    );
  }

  #stopHedging(): void {
    this.#silence.stop();
    this.#earlyHedge.stop();
  }

  /** After a refusal or a lost link, the request backs off and does not hedge early. */
  #hedgeIfLate(now: number): void {
    const session = this.#latestSession;
    if (session === undefined || this.#lastError !== undefined) return this.#earlyHedge.stop();
    const to = this.#earlyHedge.check(session, this.#message, this.#attempts, now);
    if (to !== undefined) this.#tryNext(to);
  }

  get #latestSession(): Session | undefined {
    return (this.#unsent ?? this.#sent?.at(-1))?.session;
  }

  #hedgeIfSilent(now: number): void {
    const session = this.#latestSession;
    if (session === undefined || this.#silence.checkAt > now) return;
    const { sessions, queue } = this.#dependencies;
    // Two tries of an atomic change compete for all its keys.
    const hedges = this.#message?.type === 'atomic-change' ? undefined : this.#dependencies.hedges;
    const next = (to = this.#attempts.best()): Session | undefined => (to === undefined ? to : sessions.with(to));
    const context = {
      anyHeardAt: sessions.heardAt,
      isOverloaded: isOverloaded(queue, now),
      hedgesWhenLate: this.#earlyHedge.checkAt !== never,
      isLate: this.#earlyHedge.checkAt <= nextHedgeCheck(this.#silence.askedAt, now),
      hedges,
      next,
    };
    const found = this.#silence.check(session, now, context);
    if (found === 'suspect') sessions.checkLink(session.address);
    if (found !== 'silent') return;
    sessions.foundSilent(session.address);
    this.#countBusyTime(false);
    this.#tryNext();
  }

  #send(to: string): void {
    const session = this.#dependencies.sessions.with(to);
    if (session === undefined) return this.#fail(closedError());
    const now = this.#now();
    // One early hedge is enough for one slow node. A request that is slow by itself must not go to all of them.
    const isFirst = this.#sent === undefined;
    this.#dropUnsent();
    const pending = session.ask(this);
    if (this.#settled) return;
    if (!hasLeft(pending)) {
      this.#unsent = pending;
      if (this.request.kind === 'write' && this.#sendBy === never) this.#sendBy = now + this.#beginWithinMs;
    }
    this.#pause?.cancel();
    this.#silence.asked(session, now);
    if (isFirst) this.#earlyHedge.asked(session, this.#message, now);
    else this.#earlyHedge.stop();
    this.#dependencies.alarm.heed(this);
  }

  /**
   * How long a write may still wait to be sent. A later one would probably be in flight at its deadline, with an
   * unknown outcome. An unsent write has certainly not been applied.
   */
  get #beginWithinMs(): number {
    return Math.max(0, this.#remainingMs - (1 - waitShare) * this.#timeMs);
  }

  #dropUnsent(): void {
    const unsent = this.#unsent;
    if (unsent === undefined) return;
    this.#unsent = undefined;
    unsent.session.forget(unsent);
    this.#attempts.dropped(unsent.session.address);
  }

  message(pending: PendingRequest): Message {
    if (this.#message === undefined) throw new Error('a request was sent before its turn');
    if (this.#uncertain === 0 && (this.#isForgotten || this.request.sharing?.isOutdated === true)) {
      if (this.#isForgotten) this.#dependencies.clock.leadBy(pending.session.quickestMs);
      this.#isForgotten = false;
      this.#message = this.request.message();
    }
    if (this.#sent === undefined) this.#sent = [pending];
    else this.#sent.push(pending);
    this.#unsent = undefined;
    this.#uncertain += 1;
    if (this.request.isPinned === true) this.#attempts.pinTo(pending.session.address);
    if (this.#message.type === 'atomic-change' && this.#uncertain > 1 && !pending.session.lacks(webFeatures.release7))
      return { ...this.#message, retry: true };
    if (this.#message.type !== 'put-sibling') return this.#message;
    if (this.#uncertain > 1) return { ...this.#message, retry: true };
    // A write that will not be retried needs no stamp, and without one the node may forward it to any replica.
    const { version: _, ...unstamped } = this.#message;
    return this.#canRetryAt(pending.session.address) ? this.#message : unstamped;
  }

  header(operationId: number): RequestHeader {
    const { keyspaceId, epoch } = this.request.to;
    const { traceparent } = this.call;
    const deadlineMs = this.#deadlineForNode();
    return { operationId, epoch, keyspaceId, deadlineMs, stamp: this.#dependencies.clock.latest, traceparent };
  }

  unsendable(cause: unknown, { session }: PendingRequest): void {
    this.#uncertain -= 1;
    this.#attempts.dropped(session.address);
    this.#attempts.exclude(session.address);
    // A node that was asked before may still answer, and the next node may understand a request that an older one does not.
    if (this.#uncertain > 0) this.#tryNext();
    else if (cause instanceof KvError && cause.code === 'MEMBERS_TOO_OLD') this.#fail(cause);
    else this.#fail(new KvError('NOT_SUPPORTED', `the request cannot be sent: ${messageOf(cause)}`, { cause }));
  }

  answered({ message }: Frame, pending: PendingRequest): void {
    let verdict: Verdict<Result>;
    try {
      verdict = this.request.judge(message, this.request.to.nameOf);
    } catch (cause) {
      return this.#foundUnreadable(cause, pending);
    }
    if (verdict.type === 'settled') {
      if (verdict.observed !== undefined) this.#dependencies.clock.observed(verdict.observed);
      const { queue } = this.#dependencies;
      queue.settledAt = this.#now();
      if (this.request.kind === 'write') queue.lastWriteMs = queue.settledAt - pending.sentAt;
      this.#finish(() => this.#resolve(verdict.result));
      if (this.#sent?.[0] !== pending) this.#checkSilentLinks();
    } else if (verdict.type === 'try-again') this.#ended(verdict.error, pending, verdict.harmless);
    else {
      this.#uncertain -= 1;
      this.#giveUp(verdict.error, pending);
    }
  }

  /** Requests now avoid a node that a hedge has overtaken, so they would not find out that its link is dead. */
  #checkSilentLinks(): void {
    for (const { session, sentAt } of this.#sent ?? []) {
      if (session.heardAt <= sentAt && session.isOpen) this.#dependencies.sessions.checkLink(session.address, true);
    }
  }

  /** Asks other nodes, but not this one again. The link to it stays open, because other requests use it. */
  #foundUnreadable(cause: unknown, pending: PendingRequest): void {
    const { address } = pending.session;
    const text = `${address} gave an answer that this client cannot read: ${messageOf(cause)}`;
    const error = new KvError('REFUSED', text, { cause });
    if (this.#attempts.exclude(address)) this.#ended(error, pending, false);
    else this.#fail(error);
  }

  lost(reason: string, cause: LossCause | undefined, pending: PendingRequest): void {
    const { address } = pending.session;
    const isUnauthenticated = cause === 'unauthenticated';
    const error = lostLinkError(address, reason, cause);
    if (cause === 'replaced') this.#attempts.forgive(address);
    // A node that refuses a hello does not read the requests behind it.
    this.#ended(error, pending, isUnauthenticated || cause === 'other-cluster' || !hasLeft(pending), isUnauthenticated);
    const replaced = this.#dependencies.replaced(() => this.candidates());
    if (replaced !== undefined) this.#fail(replaced);
  }

  /** Handles an attempt that did not settle the request. */
  #ended(error: KvError, pending: PendingRequest, harmless: boolean, isUnauthenticated = false): void {
    if (hasLeft(pending) && (harmless || this.request.kind === 'read')) this.#uncertain -= 1;
    const { code } = error;
    if (this.#unsent === pending) this.#unsent = undefined;
    if (this.#finalError !== undefined) return this.#giveUp(this.#finalError, pending);
    if (this.#uncertain === 0) this.#attempts.pinTo(undefined);
    else if (!this.#canRetryAt(pending.session.address)) return this.#fail(error);
    if (code === 'OPERATION_FORGOTTEN' && strongWrites.has(this.#message?.type ?? '')) {
      this.#attempts.dropped(pending.session.address);
      // No retry can learn what the key has forgotten.
      if (this.#uncertain > 0 && !this.#attempts.isAnyInFlight) return this.#fail(error);
      this.#isForgotten = true;
    } else if (stampRefusals.has(code) && this.#uncertain === 0) {
      if (code === 'STAMP_TOO_FAR_AHEAD' && this.request.kind === 'write') this.#dependencies.clock.refusedAsAhead();
      this.#buildMessage();
    } else if (code === 'WRITE_TOO_OLD') return this.#giveUp(error, pending);
    // One node may not have heard of a new token yet.
    if (isUnauthenticated && (this.#authFailures += 1) > 1) return this.#giveUp(error, pending);
    // A node's answer is more informative than a failure to reach another node.
    if (code !== 'UNREACHABLE' || this.#lastError === undefined) this.#lastError = error;
    const isBusy = code === 'BUSY';
    this.#countBusyTime(isBusy);
    if (isBusy && this.request.kind === 'write' && this.#uncertain === 0 && this.#beginWithinMs === 0)
      return this.#fail(error);
    const { queue, sessions } = this.#dependencies;
    if (isBusy) pending.session.busyAt = queue.busyAt;
    // Another busy node would forward a strong write to the first, and a silent node would leave any write in doubt.
    const next = isBusy && this.request.kind === 'write' && this.#attempts.best();
    if (next && sessions.isUnfit(next)) this.#attempts.startOver();
    const backoffMs = this.#attempts.ended(pending.session.address, isBusy);
    if (this.#uncertain === 0 && this.#remainingMs < this.#retryNeedsMs(code, pending, backoffMs))
      return this.#fail(error);
    const mayWait = isBusy && this.#uncertain === 0 && !this.#attempts.isAnyInFlight && !this.#settled;
    if (!mayWait || !queue.takesBack(this, pending.sentAt, () => this.#suspend())) this.#backOff(backoffMs, isBusy);
  }

  /** With less time left, another attempt would most likely fail too. If it were in flight at the deadline, a write would end as unknown. */
  #retryNeedsMs(code: KvError['code'], { sentAt }: PendingRequest, backoffMs: number): number {
    if (code === 'DISK_FULL') return backoffMs + Math.max(maxHeadStartMs, 2 * (this.#now() - sentAt));
    // The node has used all the time but its head start. Its deadline was rounded down to a millisecond.
    return code === 'TIMEOUT' && this.request.kind === 'write'
      ? headStartMs(this.call.deadline - sentAt) + 1
      : Number.NEGATIVE_INFINITY;
  }

  /**
   * A node that is not a replica may forward a retry to another replica. Behind a load balancer it may even be another
   * node.
   */
  #canRetryAt(address: string): boolean {
    const { to, isPinned } = this.request;
    const { topology } = this.#dependencies;
    return isPinned !== true || to.replicas.includes(address) || topology().ownersNow(to).replicas.includes(address);
  }

  /** While nodes refuse this client as busy, the call's time counts as time in a queue. So a write in doubt can still learn its result. */
  #countBusyTime(isBusy: boolean): void {
    const [now, { queue }] = [this.#now(), this.#dependencies];
    if (isBusy) queue.busyAt = now;
    if (queue.busyAt >= this.#busySince) this.call.waited(this.#busySince, now);
    this.#busySince = now;
  }

  /** Makes no further attempt. A write waits for those in flight: only their answers can make its outcome certain. */
  #giveUp(error: KvError, ended: PendingRequest): void {
    this.#finalError ??= error;
    this.#stopHedging();
    this.#pause?.cancel();
    this.#dropUnsent();
    this.#attempts.dropped(ended.session.address);
    if (this.request.kind === 'read' || !this.#attempts.isAnyInFlight) this.#fail(this.#finalError);
  }

  #fail(error: KvError): void {
    const reported = this.request.kind === 'write' ? writeError(error, this.history) : error;
    const { keyspaceId } = this.request.to;
    this.#finish(() => this.refuse(keyspaceId === 0 ? reported : goneOr(reported, keyspaceId)));
  }

  get waitedUntil(): number {
    return this.#isRunning ? Math.max(this.#beganAt, this.#dependencies.queue.busyAt) : never;
  }

  get history(): RequestHistory {
    return { isInDoubt: this.#uncertain !== 0, last: this.#lastError, isWaitingToSend: this.#isWaitingToSend };
  }

  /** Stops watching the time and the signal, until the request begins again. */
  #suspend(): void {
    this.#isRunning = false;
    this.#pause?.cancel();
    this.#forgetSignal?.();
    this.#stopHedging();
    this.#sendBy = never;
    this.#dependencies.alarm.delete(this);
  }

  #finish(settle: () => void): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#suspend();
    this.#dropUnsent();
    for (const pending of this.#sent ?? []) pending.session.forget(pending);
    settle();
    this.#dependencies.queue.left(this, this.#now() - this.#beganAt);
  }

  /** True if the node was reached, but its window was full, so that nothing was sent. */
  get #isWaitingToSend(): boolean {
    return this.#uncertain === 0 && this.#unsent !== undefined && this.#unsent.session.isOpen === true;
  }

  /** A little less than the call has left, so that the node's timeout, with its receipt, arrives before the client's. */
  #deadlineForNode(): number {
    const remaining = this.#remainingMs;
    return Math.max(1, Math.floor(remaining - headStartMs(remaining)));
  }

  get #remainingMs(): number {
    return this.call.deadline - this.#now();
  }

  #now(): number {
    return this.#dependencies.ports.clock.monotonicMs();
  }
}
