/** The deadline, abort signal and trace of one call. All requests of the call share them. */
import { waitShare } from '@kv/wire/internal';
import type { Trail } from '../telemetry/call-trail.ts';
import type { ClientPorts } from '../transport/ports.ts';
import { KvError } from '../values/errors.ts';
import { type CallTime, checkTimeout, oneOfMany } from '../values/options.ts';
import { onAbort } from './signals.ts';

/** The longest time that a call waits for busy nodes. A higher value survives longer overloads, but reports them later. */
const maxQueuedMs = 60_000;

/** A write starts only if it has this multiple of the usual write time left. With less time, it may end as unknown. */
const writeTimeFactor = 2;

export class CallContext {
  /** The timeout that the caller gave, or the client's default. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** True if the caller gave the timeout. Such a timeout keeps running while the call waits in queues. */
  readonly hasOwnTimeout: boolean;
  /** The trace context that is sent to nodes, so that they continue the trace. Undefined if the call is not traced. */
  readonly traceparent: string | undefined;
  /** True if the call is one of many, so that its requests may share pages with those of the others. */
  readonly isPaged: boolean;
  /** Undefined if no report describes the requests. */
  trail: Trail | undefined;
  #deadline: number;
  #neededMs: number;
  /** The time that the call may still wait for busy nodes without using up its timeout. */
  #freeMs: number;
  /** The moment up to which waiting time has been credited to the deadline. */
  #knownTo: number;

  constructor(now: number, time: CallTime, defaultMs: number, traceparent?: string) {
    const { timeoutMs, signal } = time;
    this.isPaged = oneOfMany in time;
    this.timeoutMs = timeoutMs ?? defaultMs;
    this.signal = signal;
    this.hasOwnTimeout = timeoutMs !== undefined;
    this.traceparent = traceparent;
    this.#deadline = now + this.timeoutMs;
    this.#neededMs = this.hasOwnTimeout ? (1 - waitShare) * this.timeoutMs : 0;
    this.#freeMs = this.hasOwnTimeout ? 0 : maxQueuedMs;
    this.#knownTo = now;
  }

  /** The moment at which the call times out, in monotonic milliseconds. Waiting in queues may postpone the deadline. */
  get deadline(): number {
    return this.#deadline;
  }

  /** The milliseconds that a request must have left when it leaves the send queue. */
  get neededMs(): number {
    return this.#neededMs;
  }

  /**
   * Records that the call has finished waiting for earlier writes, and recomputes `neededMs` from the remaining time.
   * @param usualMs how long a write takes now
   * @returns false if too little time is left for a write
   */
  resume(now: number, usualMs: number): boolean {
    const leftMs = this.#deadline - now;
    const writeMs = Math.min(this.#neededMs, writeTimeFactor * usualMs);
    this.#neededMs = Math.min(this.#neededMs, Math.max(writeMs, (1 - waitShare) * leftMs));
    return leftMs >= writeMs;
  }

  /**
   * Postpones the deadline by the time between these moments, during which the call waited in a queue that was advancing. An explicit
   * timeout is not postponed.
   */
  paused(from: number, to: number): void {
    if (this.hasOwnTimeout) return;
    this.#deadline += Math.max(0, to - Math.max(from, this.#knownTo));
    this.#knownTo = Math.max(to, this.#knownTo);
  }

  /** Records that the call waited for busy nodes between these moments, and postpones the deadline by that time, up to `#freeMs`. */
  waited(from: number, to: number): void {
    const free = Math.max(0, Math.min(to - Math.max(from, this.#knownTo), this.#freeMs));
    this.#knownTo = Math.max(to, this.#knownTo);
    this.#freeMs -= free;
    this.#deadline += free;
  }
}

const sinceItBegan = Number.NEGATIVE_INFINITY;

/** Starts the timeout of each call of a client. */
export class CallClock {
  readonly #ports: Pick<ClientPorts, 'clock' | 'timers'>;
  readonly #defaultMs: number;
  /** The calls that began in this turn of the event loop. */
  #begun: CallContext[] = [];

  /** @param defaultMs the timeout of calls that set no timeout */
  constructor(ports: Pick<ClientPorts, 'clock' | 'timers'>, defaultMs: number) {
    this.#ports = ports;
    this.#defaultMs = defaultMs;
  }

  /** @throws KvError INVALID_TIMEOUT, ABORTED */
  begin(time: CallTime, traceparent?: string, trail?: Trail): CallContext {
    const { timeoutMs, signal } = time;
    checkTimeout(timeoutMs ?? this.#defaultMs);
    if (signal?.aborted === true) throw abortError({ signal });
    const call = new CallContext(this.#ports.clock.monotonicMs(), time, this.#defaultMs, traceparent);
    call.trail = trail;
    if (!call.hasOwnTimeout) this.#awaitEventLoop(call);
    return call;
  }

  /**
   * Starts the timeout at the next turn of the event loop, because nothing is sent before then. Otherwise a program that makes
   * thousands of calls at once would use up their timeouts itself.
   */
  #awaitEventLoop(call: CallContext): void {
    this.#begun.push(call);
    if (this.#begun.length > 1) return;
    this.#ports.timers.set(0, () => {
      const now = this.#ports.clock.monotonicMs();
      for (const begun of this.#begun) begun.waited(sinceItBegan, now);
      this.#begun = [];
    });
  }
}

interface WaitedFor<Result> {
  readonly waited: Promise<Result>;
  /** Describes the awaited answer in the message of a timeout error. */
  readonly question: string;
  /** Names the party that failed to answer in the message of a timeout error. Default: a node. */
  readonly asked?: 'node' | 'function' | 'schema';
}

/**
 * Waits for a promise until the call times out or is aborted. The work behind the promise goes on, because other calls
 * may share it.
 * @throws KvError TIMEOUT, ABORTED, and the error of the promise
 */
export function within<Result>(
  call: CallContext,
  { clock, timers }: Pick<ClientPorts, 'clock' | 'timers'>,
  { waited, question, asked = 'node' }: WaitedFor<Result>,
): Promise<Result> {
  const { deadline, timeoutMs, signal } = call;
  return new Promise((resolve, reject) => {
    const end = (settle: () => void): void => {
      timer.cancel();
      forget();
      settle();
    };
    const late = (): void =>
      end(() => reject(new KvError('TIMEOUT', `no ${asked} answered within ${timeoutMs} ms ${question}`)));
    const timer = timers.set(Math.max(0, deadline - clock.monotonicMs()), late);
    const forget = onAbort(signal, () => end(() => reject(abortError(call))));
    waited.then(
      (result) => end(() => resolve(result)),
      (error: Error) => end(() => reject(error)),
    );
  });
}

export function abortError({ signal }: Pick<CallContext, 'signal'>): KvError {
  return new KvError('ABORTED', 'the request was aborted by its signal', { cause: signal?.reason });
}
