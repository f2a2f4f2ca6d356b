/**
 * Drives one request until it is settled: carries the attempts to sessions, time to the attempts, and answers to the
 * judge. What it ends with is never less certain than it says: a write that one node may have carried out is `unknown`
 * even if another node refused it.
 */
import type { HedgeBudget } from '@kv/quorum';
import type { Alarm, Frame, Message, Sleeper } from '@kv/wire';
import { Attempts, type Candidates } from './attempts.ts';
import { abortError, type Call } from './call.ts';
import { closedError, KvError, messageOf } from './errors.ts';
import { goneOr } from './keyspace-gone.ts';
import type { ClientPorts, Timer } from './ports.ts';
import type { Request } from './request.ts';
import { type RequestHistory, timeoutError, writeError } from './request-errors.ts';
import { neverSent, type Queued, type SendQueue, timeToCarryOut } from './send-queue.ts';
import type { Asked, AskedHeader, LossCause, Session, Waiter } from './session.ts';
import type { Sessions } from './sessions.ts';
import { onAbort } from './signals.ts';
import type { TopologyView } from './topology-view.ts';
import type { Verdict } from './verdict.ts';
import type { WriteClock } from './write-clock.ts';

/** What the requests of a client share. */
export interface RequestRunDependencies {
  readonly ports: ClientPorts;
  readonly alarm: Alarm;
  readonly queue: SendQueue;
  /** How many requests may ask another node soon, while the first may still answer. */
  readonly hedges: HedgeBudget;
  readonly sessions: Pick<Sessions, 'with' | 'bestFirst' | 'foundSilent' | 'isUnreached' | 'areOutOfReach'>;
  /** The addresses that the client was given: they may be all that it can reach. */
  readonly seeds: readonly string[];
  /** The error for a client whose cluster is gone, if these addresses have all failed and another cluster answers at a seed. */
  readonly replaced: (tried: () => readonly string[]) => KvError | undefined;
  readonly clock: Pick<WriteClock, 'latest' | 'met' | 'refusedAsAhead'>;
  /** As it is known at the moment. */
  readonly topology: () => Pick<TopologyView, 'ownersNow'>;
}

/** Higher: a silent node costs more of a call's time. Lower: pauses of an idle node, as for its garbage, have others asked too. */
const shortestPatienceMs = 75;
const longestPatienceMs = 1000;
const longestHeadStartMs = 100;
const never = Number.POSITIVE_INFINITY;
/** Why nodes refuse a stamp: it is too far ahead, or so far behind that a write under it may be forgotten already. */
const stampRefusals: ReadonlySet<string> = new Set(['STAMP_TOO_FAR_AHEAD', 'OPERATION_FORGOTTEN', 'WRITE_TOO_OLD']);

/**
 * Carries it out when it is its turn. Rejects with a KvError, or KeyspaceGone.
 * @param call whose time the request may take
 */
export function runRequest<Result>(
  dependencies: RequestRunDependencies,
  request: Request<Result>,
  call: Call,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    dependencies.queue.enter(new RequestRun(dependencies, request, call, resolve, reject));
  });
}

class RequestRun<Result> implements Queued, Sleeper, Waiter, Candidates {
  operationId = 0;
  readonly request: Request<Result>;
  readonly call: Call;
  readonly refuse: (error: unknown) => void;
  readonly #resolve: (result: Result) => void;
  readonly #dependencies: RequestRunDependencies;
  readonly #attempts: Attempts;
  /** The requests that were sent to nodes, in the order in which they were sent. Undefined before the first one. */
  #sent: Asked[] | undefined;
  #beganAt = 0;
  /** The milliseconds that the call had left when the request began. */
  #timeMs = 0;
  /** The request that waits until the link to its node is open and has room. It waits for one node at a time. */
  #unsent: Asked | undefined;
  #forgetSignal: (() => void) | undefined;
  /** Since when it only met nodes that were busy. */
  #busySince = 0;
  /** Until the next attempt, once the last one ended. */
  #pause: Timer | undefined;
  /** When the node that was asked last may be silent for too long. */
  #silentAt = never;
  #patienceMs = 0;
  /** Until when the turn of a write may come. */
  #turnEndsAt = never;
  /**
   * What leaves from now on, of whichever attempt. Replaced only while all that has left is known to be harmless, so
   * that no two versions of a write are ever made.
   */
  #message: Message | undefined;
  #askedAt = 0;
  /** How often a node was silent that it asked. */
  #foundSilent = 0;
  #lastError: KvError | undefined;
  /** How often a node did not know who said hello to it. */
  #unknown = 0;
  /** Attempts whose request left, and that nobody said were harmless. */
  #uncertain = 0;
  #settled = false;

  constructor(
    dependencies: RequestRunDependencies,
    request: Request<Result>,
    call: Call,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
  ) {
    this.#dependencies = dependencies;
    this.request = request;
    this.call = call;
    this.#resolve = resolve;
    this.refuse = reject;
    this.#attempts = new Attempts(this, dependencies.ports.random);
  }

  candidates(): readonly string[] {
    const { topology, sessions, seeds } = this.#dependencies;
    const { addresses, replicas } = topology().ownersNow(this.request.to);
    if (this.request.onlyThere !== true) return sessions.bestFirst(addresses);
    return sessions.bestFirst(sessions.areOutOfReach(replicas) ? [...new Set([...replicas, ...seeds])] : replicas);
  }

  isLastResort(address: string): boolean {
    return this.#dependencies.sessions.isUnreached(address);
  }

  begin(): void {
    const { signal, timeoutMs } = this.call;
    this.#beganAt = this.#now();
    this.#busySince = this.#beganAt;
    this.#timeMs = this.#remainingMs;
    this.#dependencies.hedges.earn();
    this.#dependencies.alarm.add(this);
    try {
      this.#message = this.request.message();
    } catch (error) {
      this.#finish(() => this.refuse(error));
      return;
    }
    const abort = (): void => this.#fail(abortError(this.call));
    if (signal?.aborted === true) return abort();
    if (this.#timeMs < 1) {
      this.#fail(new KvError('TIMEOUT', `the ${timeoutMs} ms were over before the request was sent`));
      return;
    }
    if (signal !== undefined) this.#forgetSignal = onAbort(signal, abort);
    this.#tryNext();
  }

  get wakesAt(): number {
    return Math.min(this.call.deadline, this.#silentAt, this.#turnEndsAt);
  }

  wake(now: number): void {
    if (this.call.deadline <= now) this.#fail(timeoutError(this.call.timeoutMs, this.#history));
    else if (this.#turnEndsAt > now) this.#judgeSilence(now);
    else {
      this.#turnEndsAt = never;
      if (this.#waitsForItsTurn) this.#fail(neverSent());
    }
  }

  #tryNext(): void {
    const to = this.#settled ? undefined : this.#attempts.next();
    if (to !== undefined) this.#send(to);
  }

  #rest(forMs: number): void {
    if (this.#settled) return;
    this.#silentAt = never;
    this.#pause?.cancel();
    this.#pause = this.#dependencies.ports.timers.set(forMs, () => this.#tryNext());
  }

  /**
   * Asks the next node once this one is silent. One that answers others is busy, not silent: asking a second one as well would
   * make a busy cluster busier. Where all are busy many are silent for a while: only some requests may go on soon.
   */
  #judgeSilence(now: number): void {
    const session = (this.#unsent ?? this.#sent?.at(-1))?.session;
    if (session === undefined) return;
    const { hedges, sessions } = this.#dependencies;
    const silentMs = now - Math.max(this.#askedAt, session.heardAt);
    const isShort = this.#patienceMs < longestPatienceMs;
    if (silentMs >= this.#patienceMs && isShort && !hedges.take()) this.#patienceMs = longestPatienceMs;
    if (silentMs < this.#patienceMs) {
      this.#silentAt = now + Math.max(1, this.#patienceMs - silentMs);
      return;
    }
    this.#silentAt = never;
    this.#foundSilent += 1;
    sessions.foundSilent(session.address);
    this.#tryNext();
  }

  /**
   * It does not follow from what the call has of time: a signal does not tell when it will abort. Doubled with each node that was
   * silent, for then it may be the request that takes long.
   */
  #patienceWith({ quickestMs }: Session): number {
    const distanceMs = Number.isFinite(quickestMs) ? 2 * quickestMs : 0;
    return Math.min(longestPatienceMs, (shortestPatienceMs + distanceMs) * 2 ** this.#foundSilent);
  }

  #send(to: string): void {
    const session = this.#dependencies.sessions.with(to);
    if (session === undefined) {
      this.#fail(closedError());
      return;
    }
    this.#askedAt = this.#now();
    this.#dropUnsent();
    const asked = session.ask(this);
    if (this.#settled) return;
    if (!hasLeft(asked)) {
      this.#unsent = asked;
      // A write whose turn does not come in time is given up.
      if (this.request.kind === 'write' && this.#turnEndsAt === never)
        this.#turnEndsAt = this.#askedAt + this.#beginWithinMs;
    }
    this.#pause?.cancel();
    this.#patienceMs = this.#patienceWith(session);
    this.#silentAt = this.#askedAt + this.#patienceMs;
    this.#dependencies.alarm.heed(this);
  }

  /**
   * How long a write may still begin where nodes have much to do: one that begins late would most likely be under way when its
   * time ends, and nobody could say what became of it. Before that it is certain that it was not made.
   */
  get #beginWithinMs(): number {
    return Math.max(0, this.#remainingMs - this.#timeMs * timeToCarryOut);
  }

  #dropUnsent(): void {
    const unsent = this.#unsent;
    if (unsent === undefined) return;
    this.#unsent = undefined;
    unsent.session.forget(unsent);
    this.#attempts.dropped(unsent.session.address);
  }

  message(asked: Asked): Message {
    if (this.#message === undefined) throw new Error('a request was sent before its turn');
    if (this.#sent === undefined) this.#sent = [asked];
    else this.#sent.push(asked);
    this.#unsent = undefined;
    this.#uncertain += 1;
    if (this.request.onlyThere === true) this.#attempts.stayAt(asked.session.address);
    if (this.#message.type !== 'put-sibling') return this.#message;
    if (this.#uncertain > 1) return { ...this.#message, retry: true };
    // A write that will not be retried needs no stamp, and without one the node may forward it to any replica.
    const { version: _, ...unstamped } = this.#message;
    return this.#canRetryAt(asked.session.address) ? this.#message : unstamped;
  }

  header(operationId: number): AskedHeader {
    const { keyspaceId, epoch } = this.request.to;
    const { traceparent } = this.call;
    const deadlineMs = this.#deadlineForNode();
    return { operationId, epoch, keyspaceId, deadlineMs, stamp: this.#dependencies.clock.latest, traceparent };
  }

  unsendable(cause: unknown): void {
    this.#uncertain -= 1;
    // A node that was asked before may still answer, and the next node may understand a request that an older one does not.
    if (this.#uncertain > 0) this.#tryNext();
    else this.#fail(new KvError('NOT_SUPPORTED', `the request cannot be sent: ${messageOf(cause)}`, { cause }));
  }

  answered({ message }: Frame, asked: Asked): void {
    let verdict: Verdict<Result>;
    try {
      verdict = this.request.judge(message, this.request.to.nameOf);
    } catch (cause) {
      this.#foundUnreadable(cause, asked);
      return;
    }
    if (verdict.type === 'settled') {
      if (verdict.met !== undefined) this.#dependencies.clock.met(verdict.met);
      this.#finish(() => this.#resolve(verdict.result));
    } else if (verdict.type === 'try-again') this.#ended(verdict.error, asked, verdict.harmless);
    else {
      this.#uncertain -= 1;
      this.#fail(verdict.error);
    }
  }

  /** Asks other nodes, but not this one again. The link to it stays open, because other requests use it. */
  #foundUnreadable(cause: unknown, asked: Asked): void {
    const { address } = asked.session;
    const text = `${address} gave an answer that this client cannot read: ${messageOf(cause)}`;
    const error = new KvError('REFUSED', text, { cause });
    if (this.#attempts.exclude(address)) this.#ended(error, asked, false);
    else this.#fail(error);
  }

  lost(reason: string, cause: LossCause | undefined, asked: Asked): void {
    const { address } = asked.session;
    const isStranger = cause === 'stranger';
    const error = new KvError(
      isStranger ? 'UNAUTHENTICATED' : 'UNREACHABLE',
      `the link to ${address} was lost: ${reason}`,
    );
    if (cause === 'replaced') this.#attempts.forgive(address);
    // A node that refuses a hello does not read the requests behind it.
    this.#ended(error, asked, isStranger || cause === 'other-cluster' || !hasLeft(asked), isStranger);
    const replaced = this.#dependencies.replaced(() => this.candidates());
    if (replaced !== undefined) this.#fail(replaced);
  }

  /** An attempt did not settle it. @param isStranger the node refused its connection: it did not know who said hello */
  #ended(error: KvError, asked: Asked, harmless: boolean, isStranger = false): void {
    if (hasLeft(asked) && (harmless || this.request.kind === 'read')) this.#uncertain -= 1;
    const { code } = error;
    if (this.#unsent === asked) this.#unsent = undefined;
    if (this.#uncertain === 0) this.#attempts.stayAt(undefined);
    else if (!this.#canRetryAt(asked.session.address)) return this.#fail(error);
    if (stampRefusals.has(code) && this.#uncertain === 0) {
      if (code === 'STAMP_TOO_FAR_AHEAD' && this.request.kind === 'write') this.#dependencies.clock.refusedAsAhead();
      this.#message = this.request.message();
    } else if (code === 'WRITE_TOO_OLD') {
      this.#fail(error);
      return;
    }
    // One node may not have heard of a new token yet.
    if (isStranger && (this.#unknown += 1) > 1) return this.#fail(error);
    // What a node answered says more than that another could not be reached.
    if (code !== 'UNREACHABLE' || this.#lastError === undefined) this.#lastError = error;
    const isBusy = code === 'BUSY';
    this.#countBusyTime(isBusy);
    if (isBusy && this.request.kind === 'write' && this.#uncertain === 0 && this.#beginWithinMs === 0)
      this.#fail(error);
    else this.#rest(this.#attempts.ended(asked.session.address, isBusy));
  }

  /** A node that is no replica may hand a retry to another replica, and behind a load balancer it is not even the same node. */
  #canRetryAt(address: string): boolean {
    const { to, onlyThere } = this.request;
    const { topology } = this.#dependencies;
    return onlyThere !== true || to.replicas.includes(address) || topology().ownersNow(to).replicas.includes(address);
  }

  /** Meeting busy nodes is waiting for a turn. */
  #countBusyTime(isBusy: boolean): void {
    const now = this.#now();
    if (isBusy && this.#uncertain === 0) this.call.waited(this.#busySince, now);
    this.#busySince = now;
  }

  #fail(error: KvError): void {
    const told = this.request.kind === 'write' ? writeError(error, this.#history) : error;
    const { keyspaceId } = this.request.to;
    this.#finish(() => this.refuse(keyspaceId === 0 ? told : goneOr(told, keyspaceId)));
  }

  get #history(): RequestHistory {
    return { isInDoubt: this.#uncertain !== 0, last: this.#lastError, waitsForItsTurn: this.#waitsForItsTurn };
  }

  #finish(tell: () => void): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#pause?.cancel();
    this.#forgetSignal?.();
    this.#dropUnsent();
    for (const asked of this.#sent ?? []) asked.session.forget(asked);
    tell();
    this.#dependencies.alarm.delete(this);
    this.#dependencies.queue.left(this, this.#now() - this.#beganAt);
  }

  /** The node was reached, and had so much to answer that nothing was sent to it. */
  get #waitsForItsTurn(): boolean {
    return this.#uncertain === 0 && this.#unsent !== undefined && this.#unsent.session.isOpen === true;
  }

  /** A little less than what remains here, so that the node's own account of a deadline arrives before this one's. */
  #deadlineForNode(): number {
    const remaining = this.#remainingMs;
    return Math.max(1, Math.floor(remaining - Math.min(longestHeadStartMs, remaining / 10)));
  }

  get #remainingMs(): number {
    return this.call.deadline - this.#now();
  }

  #now(): number {
    return this.#dependencies.ports.clock.monotonicMs();
  }
}

function hasLeft({ operationId }: Asked): boolean {
  return operationId > 0;
}
