/** Enforces the timeout and the abort signal of a call while it waits in one of the client's queues. */
import type { ClientPorts, Timer } from '../transport/ports.ts';
import type { KvError } from '../values/errors.ts';
import { abortError, type CallContext } from './call-context.ts';
import { onAbort } from './signals.ts';

export interface QueuePorts extends Pick<ClientPorts, 'clock' | 'timers'> {
  /** The time of the last answer from any node, in monotonic milliseconds. */
  readonly heardAt: () => number;
  /** The time at which a request last got its result. Until then the queues were advancing, so waiting did not use up default timeouts. */
  readonly settledAt: () => number;
  /** If no node answers, returns the error for a request that could not be sent. */
  readonly outage: () => KvError | undefined;
}

export interface QueueWaitTerms {
  readonly call: CallContext;
  /** The milliseconds that the call must have left when it leaves the queue. */
  readonly neededMs: number;
  /** Creates the error for a call that times out in the queue. */
  readonly late: () => KvError;
  /** Called once: without an error if the call may run, and with an error if the call has failed. */
  readonly over: (error?: KvError) => void;
}

export class QueueWait {
  /** The moment at which the wait began, in monotonic milliseconds. */
  readonly since: number;
  readonly #ports: QueuePorts;
  readonly #terms: QueueWaitTerms;
  readonly #forgetSignal: () => void;
  #timer: Timer;

  constructor(ports: QueuePorts, terms: QueueWaitTerms) {
    this.#ports = ports;
    this.#terms = terms;
    this.since = ports.clock.monotonicMs();
    this.#forgetSignal = onAbort(terms.call.signal, () => this.fail(abortError(terms.call)));
    this.#timer = this.#watchTime();
  }

  /** Ends the wait, and lets the call run. If the timer is late, the call may have too little time left, and then fails. */
  enter(): void {
    this.#stop();
    const { neededMs, late, over } = this.#terms;
    over(neededMs > 0 && this.#leftMs < 0 ? late() : undefined);
  }

  fail(error: KvError): void {
    this.#stop();
    this.#terms.over(error);
  }

  /** Sets a timer that fails the wait at the call's deadline. If answers of nodes have postponed the deadline, the timer is set again. */
  #watchTime(): Timer {
    return this.#ports.timers.set(Math.max(0, this.#leftMs), () => {
      this.#countWait(this.#ports.heardAt());
      if (this.#leftMs > 0) this.#timer = this.#watchTime();
      else this.fail(this.#terms.late());
    });
  }

  get #leftMs(): number {
    const { call, neededMs } = this.#terms;
    return call.deadline - neededMs - this.#ports.clock.monotonicMs();
  }

  #stop(): void {
    this.#timer.cancel();
    this.#forgetSignal();
    this.#countWait(this.#ports.clock.monotonicMs());
  }

  #countWait(until: number): void {
    this.#terms.call.paused(this.since, this.#ports.settledAt());
    this.#terms.call.waited(this.since, until);
  }
}
