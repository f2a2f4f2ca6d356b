/**
 * Drives one request until it is settled. It decides only when to send an attempt, and where. `RequestOutcome` decides what the attempts
 * prove.
 */
import type { Alarm, Frame, Message, Sleeper } from '@kv/wire';
import { waitShare } from '@kv/wire/internal';
import type { Compression } from '../transport/compression.ts';
import type { ClientPorts, Timer } from '../transport/ports.ts';
import {
  hedgedKindOf,
  isTooLarge,
  type LossCause,
  type PendingRequest,
  type RequestHeader,
  type Waiter,
} from '../transport/session.ts';
import { closedError, KvError, messageOf, shedError } from '../values/errors.ts';
import { Attempts, type Candidates } from './attempts.ts';
import { abortError, type CallContext } from './call-context.ts';
import { candidatesFor } from './candidates.ts';
import { Hedge, type HedgeDependencies, maxHedgeDelayMs } from './hedge.ts';
import { goneOr } from './keyspace-gone.ts';
import {
  lostLinkError,
  type Request,
  type RequestHistory,
  type RequestProgress,
  timeoutError,
  type Verdict,
  unsendableError,
} from './request.ts';
import type { Ending, RequestOutcome } from './request-outcome.ts';
import type { Queued, SendQueue } from './send-queue.ts';
import { onAbort } from './signals.ts';
import type { WriteClock } from './write-clock.ts';

/** The dependencies of the driver, which all requests of a client share. */
export interface RequestDriverDependencies extends HedgeDependencies {
  readonly ports: ClientPorts;
  readonly alarm: Alarm;
  /** The addresses that the client was given. They may be the only ones that it can reach. */
  readonly seeds: readonly string[];
  /** Returns CLUSTER_REPLACED if these addresses have all failed and another cluster answers at a seed. */
  readonly replaced: (tried: () => readonly string[]) => KvError | undefined;
  readonly clock: Pick<WriteClock, 'latest' | 'observed' | 'refusedAsAhead' | 'leadBy'>;
  /** Gets each new request, and passes it on to `queue`. */
  readonly entry: Pick<SendQueue, 'enter'>;
  readonly compression?: Pick<Compression, 'plainAnswer'> | undefined;
  readonly Outcome: typeof RequestOutcome;
}

const maxHeadStartMs = 100;
const never = Number.POSITIVE_INFINITY;

/** The margin by which the deadline sent to a node precedes the deadline of the call. */
export function headStartMs(remainingMs: number): number {
  return Math.min(maxHeadStartMs, remainingMs / 10);
}

/** Runs the request once the send queue admits it. Rejects with a KvError, or KeyspaceGone. */
export function runRequest<Result>(
  dependencies: RequestDriverDependencies,
  request: Request<Result>,
  call: CallContext,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    dependencies.entry.enter(new RequestDriver(dependencies, request, call, resolve, reject));
  });
}

class RequestDriver<Result> implements Queued, Sleeper, Waiter, Candidates, RequestProgress {
  operationId = 0;
  readonly request: Request<Result>;
  readonly call: CallContext;
  readonly refuse: (error: unknown) => void;
  readonly #resolve: (result: Result) => void;
  readonly #dependencies: RequestDriverDependencies;
  readonly #outcome: RequestOutcome;
  readonly #attempts: Attempts;
  readonly #hedge: Hedge;
  #state: 'queued' | 'running' | 'settled' = 'queued';
  /** The message that all attempts share, until the outcome allows a new message. */
  #message: Message | undefined;
  /** The attempts that were sent, in that order. Undefined before the first one. */
  #sent: PendingRequest[] | undefined;
  /** The attempt that waits until its link is open and has room. There is at most one. */
  #unsent: PendingRequest | undefined;
  /** True if the latest attempt is an early hedge. */
  #isEarlyHedge = false;
  /** True if the call's trail knows that an attempt is in flight. */
  #isAway = false;
  #beganAt = 0;
  /** The milliseconds that the call had left when the request began. */
  #timeMs = 0;
  /** When `#countBusyTime` last ran. */
  #busySince = 0;
  /** A write fails if it is still unsent at this moment. */
  #sendBy = never;
  /** The backoff before the next attempt. */
  #pause: Timer | undefined;
  #forgetSignal: (() => void) | undefined;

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
    this.#outcome = new dependencies.Outcome(request);
    this.#attempts = new Attempts(this, dependencies.ports.random);
    this.#hedge = new Hedge(dependencies, request, this.#attempts);
    if (request.sharing !== undefined) request.sharing.progress = this;
  }

  candidates(): readonly string[] {
    const { lastError, pinnedTo } = this.#outcome;
    if (pinnedTo !== undefined) return [pinnedTo];
    return candidatesFor(this.#dependencies, this.request, this.#message, lastError);
  }

  isTryingAt(address: string): boolean {
    return this.#outcome.isTryingAt(address);
  }

  /**
   * True for a node that the request should try last. Under overload, a write prefers a node that promptly answers `BUSY` to a node that is
   * behind, where its outcome would be unknown. After any other error the write tries all nodes, because the prompt node may never accept
   * it.
   */
  isLastResort(address: string): boolean {
    const { peers, queue } = this.#dependencies;
    if (peers.isProbablyUnreached(address)) return true;
    if (this.request.kind !== 'write' || (this.#outcome.lastError?.code ?? 'BUSY') !== 'BUSY') return false;
    if (!queue.isOverloaded(this.#now())) return false;
    const { condition } = peers.at(address);
    return condition === 'behind' || condition === 'failed';
  }

  begin(): void {
    const { signal, timeoutMs } = this.call;
    this.#state = 'running';
    this.#busySince = this.#beganAt = this.#now();
    this.#timeMs = this.#remainingMs;
    this.#dependencies.alarm.add(this);
    if (this.#message === undefined) this.#buildMessage();
    if (this.#isSettled) return;
    this.#dependencies.hedges.earn();
    const abort = (): void => this.#fail(abortError(this.call));
    if (signal?.aborted === true) return abort();
    if (this.#timeMs < 1) {
      return this.#fail(new KvError('TIMEOUT', `the timeout of ${timeoutMs} ms passed before the request was sent`));
    }
    if (signal !== undefined) this.#forgetSignal = onAbort(signal, abort);
    this.#tryNext();
  }

  #buildMessage(): void {
    try {
      this.#message = this.#newMessage();
    } catch (error) {
      this.#finish(() => this.refuse(error));
    }
  }

  #newMessage(): Message {
    this.#outcome.restamped();
    return this.request.message();
  }

  get wakesAt(): number {
    return Math.min(this.call.deadline, this.#hedge.checkAt, this.#sendBy);
  }

  wake(now: number): void {
    this.#failIfOver(now);
    if (this.#isSettled) return;
    if (this.#sendBy <= now) {
      this.#sendBy = never;
      if (this.#isWaitingToSend) this.#fail(this.#dependencies.peers.outage() ?? shedError);
      return;
    }
    if (this.#hedge.isUnresponsive(now)) {
      this.#countBusyTime(false);
      this.#tryNext();
    } else if (this.#hedge.isStuck(now)) this.#tryNext();
    const spare = this.#hedge.spareIfLate(now);
    if (spare !== undefined) this.#send(spare, true);
  }

  /** Fails the request if its deadline has passed. The deadline is checked twice, because crediting time at busy nodes may postpone it. */
  #failIfOver(now: number): void {
    if (this.call.deadline <= now) this.#countBusyTime(false);
    if (this.call.deadline <= now)
      this.#fail(this.#outcome.finalError ?? timeoutError(this.call.timeoutMs, this.history));
  }

  #tryNext(): void {
    const to = this.#isSettled ? undefined : this.#attempts.best();
    if (to !== undefined) this.#send(to);
  }

  #send(to: string, isEarlyHedge = false): void {
    const session = this.#dependencies.peers.at(to).connect();
    if (session === undefined) return this.#fail(closedError());
    // Choosing and dialling can close a stuck session, which may end this request.
    if (this.#isSettled) return;
    const now = this.#now();
    this.#dropUnsent();
    this.#pause?.cancel();
    this.#attempts.count(to);
    this.call.trail?.tried(this.#dependencies.topology().nameAt(to) ?? to);
    this.#outcome.began(to);
    this.#isEarlyHedge = isEarlyHedge;
    // Only the first attempt may hedge early. A request that is slow by itself must not go to all nodes.
    const isFirst = this.#sent === undefined && this.#outcome.lastError === undefined;
    this.#hedge.watch(session, isFirst ? hedgedKindOf(this.#message) : undefined, now, this.#timeMs);
    const pending = session.ask(this);
    if (this.#isSettled) return;
    if (pending.operationId === 0) {
      this.#unsent = pending;
      if (this.request.kind === 'write' && this.#sendBy === never) this.#sendBy = now + this.#beginWithinMs;
    }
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
    this.#outcome.withdrawn(unsent.session.address);
  }

  message(pending: PendingRequest): Message {
    const { session } = pending;
    const { isInDoubt: isRetry, needsLaterStamp } = this.#outcome;
    const { rules, sharing } = this.request;
    const { clock, quick } = this.#dependencies;
    this.#unsent = undefined;
    if (needsLaterStamp) clock.leadBy(session.quickestMs);
    if (needsLaterStamp || (sharing?.isOutdated === true && !isRetry)) this.#message = this.#newMessage();
    if (this.#message === undefined) throw new Error('a request was sent before its turn');
    this.#outcome.sent(session.address);
    this.#noteFlight(pending.sentAt);
    if (this.#sent === undefined) this.#sent = [pending];
    else this.#sent.push(pending);
    if (this.#isEarlyHedge && quick !== undefined) return quick.asEarlyHedge(this.#message);
    if (rules?.adapt === undefined) return this.#message;
    return rules.adapt(this.#message, { isRetry, recognisesRetry: this.#recognisesRetry(session.address) });
  }

  header(operationId: number): RequestHeader {
    const { keyspaceId, epoch } = this.request.to;
    const { traceparent, isPaged } = this.call;
    const deadlineMs = this.#deadlineForNode();
    return { operationId, epoch, keyspaceId, deadlineMs, stamp: this.#dependencies.clock.latest, traceparent, isPaged };
  }

  unsendable(cause: unknown, { session }: PendingRequest): void {
    this.#outcome.withdrawn(session.address);
    this.#noteFlight();
    this.#attempts.exclude(session.address);
    // An earlier attempt may still be answered, so the request continues while it is in doubt.
    if (this.#outcome.isInDoubt) this.#tryNext();
    else this.#fail(unsendableError(cause));
  }

  answered({ message }: Frame, pending: PendingRequest): void {
    if (pending.kind !== undefined && isTooLarge(message)) return this.#hedgeWasTooLarge(pending);
    let verdict: Verdict<Result>;
    try {
      const { compression, ports } = this.#dependencies;
      const answer = compression?.plainAnswer(message, this.#message, ports.transport) ?? message;
      verdict = this.request.judge(answer, this.request.to.nameOf);
    } catch (cause) {
      return this.#foundUnreadable(cause, pending);
    }
    if (verdict.type !== 'settled') return this.#ended(pending, verdict);
    const { clock, peers, queue } = this.#dependencies;
    const { observed, result } = verdict;
    if (observed !== undefined) clock.observed(observed);
    queue.settledAt = this.#now();
    if (this.request.kind === 'write') queue.wrote(pending.sentAt, queue.settledAt, peers.quickestMs);
    this.#finish(() => this.#resolve(result));
    if (this.#sent?.[0] !== pending) this.#checkSilentLinks();
  }

  /** Handles a hedge that its node declined because the value is too large. The request continues as if it had not hedged. */
  #hedgeWasTooLarge({ session: { address } }: PendingRequest): void {
    this.#outcome.withdrawn(address);
    this.#noteFlight();
    this.#attempts.forgive(address);
    if (this.#unsent !== undefined) return;
    const open = this.#sent?.findLast(({ session }) => this.isTryingAt(session.address));
    if (open === undefined) return this.#tryNext();
    this.#hedge.watch(open.session, undefined, open.sentAt, this.#timeMs);
    this.#dependencies.alarm.heed(this);
  }

  /** Checks the links of nodes that a hedge has overtaken. Requests now avoid these nodes, so they would not notice a dead link. */
  #checkSilentLinks(): void {
    for (const { session, sentAt } of this.#sent ?? []) {
      if (session.heardAt <= sentAt && session.isOpen) this.#dependencies.peers.at(session.address).checkLink(true);
    }
  }

  /** Excludes the node whose answer was unreadable, and asks other nodes. Its link stays open, because other requests use it. */
  #foundUnreadable(cause: unknown, pending: PendingRequest): void {
    const { address } = pending.session;
    const text = `${address} gave an answer that this client cannot read: ${messageOf(cause)}`;
    const error = new KvError('REFUSED', text, { cause });
    if (this.#attempts.exclude(address)) this.#ended(pending, { type: 'try-again', error, harmless: false });
    else this.#fail(error);
  }

  lost(reason: string, cause: LossCause | undefined, pending: PendingRequest): void {
    const { address } = pending.session;
    if (this.#unsent === pending) this.#unsent = undefined;
    if (cause === 'replaced') this.#attempts.forgive(address);
    this.#ended(pending, { type: 'lost', error: lostLinkError(address, reason, cause), cause });
    const replaced = this.#dependencies.replaced(() => this.candidates());
    if (replaced !== undefined) this.#fail(replaced);
  }

  #ended(pending: PendingRequest, ending: Ending): void {
    const { address } = pending.session;
    const { error } = ending;
    const next = this.#outcome.ended(address, ending, this.#recognisesRetry(address));
    this.#noteFlight();
    if (next === 'fail') return this.#fail(this.#outcome.finalError ?? error);
    if (next === 'wait') return this.#stopTrying();
    if (next === 'restamp') {
      if (error.code === 'STAMP_TOO_FAR_AHEAD' && this.request.kind === 'write')
        this.#dependencies.clock.refusedAsAhead();
      this.#buildMessage();
    }
    this.request.sharing?.endIfUnwanted();
    this.#retry(pending, error);
  }

  /** Makes another attempt after a backoff or another wait in the send queue, if there is time for it. */
  #retry(ended: PendingRequest, error: KvError): void {
    const { queue, peers } = this.#dependencies;
    const { isInDoubt } = this.#outcome;
    const isBusy = error.code === 'BUSY';
    const isBusyWrite = isBusy && this.request.kind === 'write';
    this.#countBusyTime(isBusy);
    if (isBusyWrite && !isInDoubt && this.#beginWithinMs === 0) return this.#fail(error);
    if (isBusy) peers.at(ended.session.address).busyAt = queue.busyAt;
    // After BUSY, go back to the best node unless the next node is ready. Another busy node would only forward a strong write to the
    // first, and a silent node would leave the outcome of any write unknown.
    const next = isBusyWrite && this.#attempts.best();
    if (next && peers.at(next).condition !== 'ready') this.#attempts.startOver();
    const backoffMs = this.#attempts.backoffMs(isBusy);
    if (!isInDoubt && this.#remainingMs < this.#retryNeedsMs(error.code, ended, backoffMs)) return this.#fail(error);
    const mayWait = isBusy && !isInDoubt && !this.#outcome.isTrying && !this.#isSettled;
    if (!mayWait || !queue.takesBack(this, ended.sentAt, () => this.#suspend('queued')))
      this.#backOff(backoffMs, isBusy);
  }

  /**
   * Returns the time that a retry needs. With less time it would most likely fail too, and a write in flight at the deadline ends as
   * unknown.
   */
  #retryNeedsMs(code: KvError['code'], { sentAt }: PendingRequest, backoffMs: number): number {
    if (code === 'DISK_FULL') return backoffMs + Math.max(maxHeadStartMs, 2 * (this.#now() - sentAt));
    // The node has timed out, so only the margin of `headStartMs` is left. The node's deadline was rounded down, hence the extra 1 ms.
    return code === 'TIMEOUT' && this.request.kind === 'write'
      ? headStartMs(this.call.deadline - sentAt) + 1
      : Number.NEGATIVE_INFINITY;
  }

  /**
   * After `BUSY`, a hedged request waits for its attempt at another node that answers. Otherwise it would go from one busy node to the
   * next with an attempt always in flight, and end as unknown.
   */
  #backOff(forMs: number, isBusy: boolean): void {
    if (this.#isSettled) return;
    this.#hedge.stop();
    this.#pause?.cancel();
    this.#pause = this.#dependencies.ports.timers.set(forMs, () => {
      // Check the deadline here, because a busy process may run this timer after the deadline but before the alarm has failed the request.
      this.#failIfOver(this.#now());
      if (isBusy && this.#sent?.some((pending) => this.#mayAnswer(pending)) === true) this.#backOff(forMs, true);
      else this.#tryNext();
    });
  }

  #mayAnswer({ session, sentAt }: PendingRequest): boolean {
    return this.isTryingAt(session.address) && session.heardAt > Math.max(sentAt, this.#now() - maxHedgeDelayMs);
  }

  /**
   * True if a retry at this address cannot apply a pinned write twice. The address of a present or former replica leads to one node, which
   * detects the retry. Any other address may be a load balancer, where a retry can reach another node.
   */
  #recognisesRetry(address: string): boolean {
    const { to, rules } = this.request;
    if (rules?.isPinned !== true || to.replicas.includes(address)) return true;
    return this.#dependencies.topology().ownersNow(to).replicas.includes(address);
  }

  /** Credits the time during which nodes answer `BUSY` to the call's deadline, so that a write in doubt can still learn its result. */
  #countBusyTime(isBusy: boolean): void {
    const [now, { queue }] = [this.#now(), this.#dependencies];
    if (isBusy) queue.busyAt = now;
    if (queue.busyAt >= this.#busySince) this.call.waited(this.#busySince, now);
    this.#busySince = now;
  }

  #fail(error: KvError): void {
    const reported = this.#outcome.report(error);
    const { keyspaceId } = this.request.to;
    this.#finish(() => this.refuse(keyspaceId === 0 ? reported : goneOr(reported, keyspaceId)));
  }

  get waitedUntil(): number {
    return this.#state === 'running' ? Math.max(this.#beganAt, this.#dependencies.queue.busyAt) : never;
  }

  get history(): RequestHistory {
    const { isInDoubt, lastError } = this.#outcome;
    return { isInDoubt, last: lastError, isWaitingToSend: this.#isWaitingToSend };
  }

  #stopTrying(): void {
    this.#hedge.stop();
    this.#pause?.cancel();
    this.#dropUnsent();
  }

  /** Stops watching the time and the signal. A queued request begins again later. */
  #suspend(state: 'queued' | 'settled'): void {
    this.#state = state;
    this.#stopTrying();
    this.#forgetSignal?.();
    this.#sendBy = never;
    this.#dependencies.alarm.delete(this);
  }

  #finish(settle: () => void): void {
    if (this.#isSettled) return;
    this.#suspend('settled');
    for (const pending of this.#sent ?? []) pending.session.forget(pending);
    const now = this.#now();
    this.#noteFlight(now);
    settle();
    this.#dependencies.queue.left(this, now - this.#beganAt);
  }

  #noteFlight(now = this.#now()): void {
    const isAway = !this.#isSettled && this.#outcome.isInFlight;
    if (isAway !== this.#isAway) this.call.trail?.away(isAway ? 1 : -1, now);
    this.#isAway = isAway;
  }

  get #isSettled(): boolean {
    return this.#state === 'settled';
  }

  /** True if the node was reached, but its window was full, so that nothing was sent. */
  get #isWaitingToSend(): boolean {
    return this.#unsent?.session.isOpen === true && !this.#outcome.isInDoubt;
  }

  /** Returns a little less time than the call has left, so that the node's timeout, with its receipt, arrives before the client's. */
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
