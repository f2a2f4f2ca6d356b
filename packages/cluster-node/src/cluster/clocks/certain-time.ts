/**
 * The latest time that was certain: most members' clocks had reached it, in this life of the member or an earlier one. It runs on
 * from there by the monotonic clock, so that whatever becomes of the wall clocks, a deadline that has passed stays passed.
 */
import type { BatchOperation, StorageClock } from '@kv/lsm-storage/core';
import { systemKey } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { ClusterNodeOptions } from '../../base/options.ts';
import type { ClusterNodePorts } from '../../base/ports.ts';
import { decodeWholeNumber, encodeWholeNumber } from '../../base/whole-number.ts';

const certainKey = systemKey('certain-time');
/** Less often: a power cut followed by a start with all clocks set back brings back what expired meanwhile. */
const writeEveryMs = 1000;
/** By how much it runs slower than clocks do, so that those that were set back a little catch up with it. */
const slowness = 0.001;

type CertainTimeParts = Uses<'clock' | 'engine' | 'failures'>;

export class CertainTime {
  readonly #parts: CertainTimeParts;
  /** Milliseconds since 1970, certain at that monotonic time. */
  #known: { readonly ms: number; readonly at: number };
  #written: { readonly ms: number; readonly at: number };

  constructor(parts: CertainTimeParts) {
    const stored = parts.engine.getSync(certainKey);
    this.#parts = parts;
    this.#known = { ms: stored === undefined ? 0 : decodeWholeNumber(stored), at: parts.clock.monotonicMs() };
    this.#written = this.#known;
  }

  /** Milliseconds since 1970 that it is at least; 0 while nothing is known. */
  nowMs(): number {
    const { ms, at } = this.#known;
    return ms === 0 ? 0 : ms + (this.#parts.clock.monotonicMs() - at) * (1 - slowness);
  }

  /** Most clocks have reached this time. */
  advanceTo(ms: number): void {
    if (ms > this.nowMs()) this.#known = { ms, at: this.#parts.clock.monotonicMs() };
  }

  /** Has a later life know it, soon. */
  persistIfDue(): void {
    const { failures, clock } = this.#parts;
    if (clock.monotonicMs() - this.#written.at < writeEveryMs || failures.freeSpace.fullForMs !== undefined) return;
    failures.trackWrite(this.persist());
  }

  /** Has a later life know it as it is now. */
  async persist(): Promise<void> {
    const ms = Math.trunc(this.nowMs());
    if (ms <= this.#written.ms) return;
    this.#written = { ms, at: this.#parts.clock.monotonicMs() };
    await this.#parts.engine.put(certainKey, encodeWholeNumber(ms));
  }

  /** As it is, to be written anew: what is stored of it is about to go. */
  ownRecords(): BatchOperation[] {
    return [{ type: 'put', key: certainKey, value: encodeWholeNumber(Math.trunc(this.nowMs())) }];
  }
}

/** The storage engine's clock: it drops the bytes of what is expired by it, late rather than early. */
export interface ExpiryClock extends StorageClock {
  /** The source of the time. While it is `undefined`, nothing expires: the member's own wall clock may be wrong. */
  certain: CertainTime | undefined;
}

export function storageClock(
  { clock, timers }: Pick<ClusterNodePorts, 'clock' | 'timers'>,
  { expiredKeptMs }: Pick<ClusterNodeOptions, 'expiredKeptMs'>,
): ExpiryClock {
  const storage: ExpiryClock = {
    certain: undefined,
    now: () => Math.max(0, (storage.certain?.nowMs() ?? 0) - expiredKeptMs),
    monotonicMs: () => clock.monotonicMs(),
    pause: (milliseconds) => new Promise((resolve) => timers.set(milliseconds, resolve)),
  };
  return storage;
}
