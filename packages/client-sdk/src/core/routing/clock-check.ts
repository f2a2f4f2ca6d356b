/**
 * Holds last-write-wins writes back while the client's estimate of the nodes' time may be too far behind, and asks a node for the time.
 * Such a write would otherwise lose against one that had ended before it began. It cannot be mended afterwards, because a write that a node
 * may have stored keeps its timestamp.
 *
 * A reading of the time may be as old as its round trip. That is harmless if the network takes so long, but not if the answer has waited
 * for a busy event loop. So the client watches its event loop while it asks, and a calm one shows the usual round trip. From then on the
 * client is warm, and no write waits.
 */
import type { ClientPorts, Timer } from '../transport/ports.ts';
import type { Queued } from './send-queue.ts';
import { onAbort } from './signals.ts';
import type { Route } from './topology-view.ts';
import type { WriteClock } from './write-clock.ts';

export interface ClockCheckDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'timers'>;
  readonly clock: Pick<WriteClock, 'lagMs' | 'ageMs'>;
  /** Gets any answer from a node, which gives `clock` a new reading. Never rejects. */
  readonly ask: () => Promise<unknown>;
  readonly enter: (queued: Queued) => void;
}

/** The lag that is tolerated beyond the usual round trip. Clocks and timestamps have whole milliseconds, so less cannot be measured. */
const toleratedLagMs = 2;
/** A timer of 1 ms may take this long in an idle process, because browsers round it up to 4 ms. */
const calmTurnMs = 5;
/** A client that stays busy uses a reading for this long, so that its writes do not all wait. Its round trips are then as slow anyway. */
const recentMs = 100;
/** After a check that has brought no reading, no write waits for this long. */
const pauseAfterFailureMs = 1000;
/** The share of its remaining time for which a write waits. It is then sent with the present estimate. */
const timeShare = 1 / 4;

export class ClockCheck {
  readonly #dependencies: ClockCheckDependencies;
  /** The writes that wait, in call order, each with the function that forgets its signal. They start together, to keep this order. */
  readonly #held = new Map<Queued, () => void>();
  /** Ends the wait when the first of these writes has no more time for it. */
  #limit: { readonly at: number; readonly timer: Timer } | undefined;
  /** The lag that a calm check has left. The network causes it, so another check would not reduce it. */
  #usualLagMs = 0;
  #isAsking = false;
  #hasChecked = false;
  #pausedUntil = Number.NEGATIVE_INFINITY;

  constructor(dependencies: ClockCheckDependencies) {
    this.#dependencies = dependencies;
  }

  /** Passes a request on to the send queue, at once or after a check. */
  enter(queued: Queued): void {
    const { kind, to } = queued.request;
    const { mode, conflict } = to as Partial<Route>;
    const winsByTime = kind === 'write' && mode === 'eventual' && conflict !== 'siblings';
    if (winsByTime && (this.#held.size > 0 || this.#isDue())) this.#hold(queued);
    else this.#dependencies.enter(queued);
  }

  #mayLag(): boolean {
    return this.#dependencies.clock.lagMs() > this.#usualLagMs + toleratedLagMs;
  }

  #isDue(): boolean {
    const { clock, ports } = this.#dependencies;
    if (!this.#mayLag() || ports.clock.monotonicMs() < this.#pausedUntil) return false;
    return !this.#hasChecked || clock.ageMs() > recentMs;
  }

  #hold(queued: Queued): void {
    const { ports, enter } = this.#dependencies;
    const { deadline, signal } = queued.call;
    if (signal?.aborted === true) return enter(queued);
    const abort = (): void => void (this.#held.delete(queued) && enter(queued));
    this.#held.set(queued, onAbort(signal, abort));
    const now = ports.clock.monotonicMs();
    const at = now + Math.max(0, timeShare * (deadline - now));
    if (at < (this.#limit?.at ?? Infinity)) {
      this.#limit?.timer.cancel();
      this.#limit = { at, timer: ports.timers.set(at - now, () => this.#release()) };
    }
    if (!this.#isAsking) void this.#check(queued);
  }

  /** @param first the write that causes the check */
  async #check(first: Queued): Promise<void> {
    this.#isAsking = true;
    await this.#ask();
    // Even a late answer names a time after the question. So only the writes that began after the question need another one.
    if (this.#held.size > Number(this.#held.has(first)) && this.#mayLag()) await this.#ask();
    this.#isAsking = false;
    this.#release();
  }

  async #ask(): Promise<void> {
    const { ask, clock, ports } = this.#dependencies;
    const askedAt = ports.clock.monotonicMs();
    const longestTurnMs = await longestTurnDuring(ports, ask());
    const now = ports.clock.monotonicMs();
    if (clock.ageMs() > now - askedAt + toleratedLagMs) this.#pausedUntil = now + pauseAfterFailureMs;
    else if (longestTurnMs <= Math.max(calmTurnMs, clock.lagMs() / 3)) this.#usualLagMs = clock.lagMs();
  }

  #release(): void {
    this.#limit?.timer.cancel();
    this.#limit = undefined;
    this.#hasChecked = true;
    for (const [queued, forgetSignal] of this.#held) {
      this.#held.delete(queued);
      forgetSignal();
      this.#dependencies.enter(queued);
    }
  }
}

/** Returns the longest time for which the event loop ran no timer, until the work had ended. */
async function longestTurnDuring(
  { clock, timers }: ClockCheckDependencies['ports'],
  work: Promise<unknown>,
): Promise<number> {
  let [turnAt, longestMs] = [clock.monotonicMs(), 0];
  const measure = (): void => {
    const now = clock.monotonicMs();
    [turnAt, longestMs] = [now, Math.max(longestMs, now - turnAt)];
  };
  const turn = (): void => {
    measure();
    timer = timers.set(1, turn);
  };
  let timer = timers.set(1, turn);
  await work;
  timer.cancel();
  measure();
  return longestMs;
}
