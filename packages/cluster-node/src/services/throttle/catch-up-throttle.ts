/**
 * Lets hints and repairs use the processor time that clients leave. On a processor that is nearly always busy, every request
 * waits behind other work. So their rate halves while this member is busier than the target, and grows while it is not. A
 * member without clients is never throttled.
 */
import type { Uses } from '../../base/basics.ts';

type CatchUpParts = Uses<'clock' | 'counters' | 'timers'>;

/** The share of the time that the processor may be busy. Higher: a member catches up sooner. Lower: clients wait less. */
const targetShare = 0.7;
/** Catching up always gets this many records a second, and this share of the clients' requests. */
const minPerSecond = 20;
const minShareOfRequests = 0.25;
const growth = 1.25;
const sampleMs = 250;
/** Timers fire late, so a record may use the time that those before it have left unused. */
const maxCreditMs = 10;

/** Requests that failed count too: under overload there may be no others. */
const requestCounters = [
  'readsFound',
  'readsAbsent',
  'readsTimedOut',
  'writesApplied',
  'writesUnknown',
  'changesApplied',
  'changesConflicting',
  'changesUnknown',
  'scanPages',
  'busyRefusals',
] as const;

interface Sample {
  readonly at: number;
  readonly busyMs: number;
  readonly requests: number;
}

export class CatchUpThrottle {
  /** In records per second. */
  #rate = Number.POSITIVE_INFINITY;
  readonly #parts: CatchUpParts;
  #last: Sample;
  /** The records since the last sample. */
  #records = 0;
  /** When the next record may go, in monotonic milliseconds. */
  #nextAt = 0;

  constructor(parts: CatchUpParts) {
    this.#parts = parts;
    this.#last = this.#sample();
  }

  /** Call it before each record. Returns a promise if the record must wait. */
  turn(): Promise<void> | undefined {
    const { clock, timers } = this.#parts;
    const now = clock.monotonicMs();
    if (now - this.#last.at >= sampleMs) this.#adjust();
    this.#records += 1;
    const at = Math.max(this.#nextAt, now - maxCreditMs);
    this.#nextAt = at + 1000 / this.#rate;
    return at > now ? new Promise((resume) => void timers.set(at - now, resume)) : undefined;
  }

  #adjust(): void {
    const [before, now] = [this.#last, this.#sample()];
    const passedMs = now.at - before.at;
    const perSecond = (count: number): number => (1000 * count) / passedMs;
    const requests = perSecond(now.requests - before.requests);
    if (requests === 0) this.#rate = Number.POSITIVE_INFINITY;
    else if (now.busyMs - before.busyMs <= targetShare * passedMs) this.#rate *= growth;
    else this.#rate = Math.max(minPerSecond, minShareOfRequests * requests, perSecond(this.#records) / 2);
    this.#last = now;
    this.#records = 0;
  }

  #sample(): Sample {
    const { clock, counters } = this.#parts;
    const requests = requestCounters.reduce((sum, name) => sum + counters[name], 0);
    return { at: clock.monotonicMs(), busyMs: clock.busyMs?.() ?? 0, requests };
  }
}
