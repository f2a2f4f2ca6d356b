/**
 * Issues versions from the hybrid logical clock, and keeps on disk a ceiling that no issued stamp has reached: after a
 * crash the clock starts from there, so that a clock set back never issues the same stamp twice. The ceiling also rises
 * above stamps of others that are to be remembered, but nothing waits for that.
 */
import type { StorageEngine } from '@kv/lsm-storage/core';
import { compareStamps, maxStampMs, type Stamp, type Version } from '@kv/quorum';
import { systemKey } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { WriteFailure } from '../../base/storage-failures.ts';
import { decodeWholeNumber, encodeWholeNumber } from '../../base/whole-number.ts';
import { DurableCeiling } from './durable-ceiling.ts';

const ceilingKey = systemKey('clock-ceiling');
const noRoom = "this member's disk is full, so it cannot issue a version; nothing was written: free some space";

type StampSourceParts = Uses<'corrected' | 'engine' | 'failures' | 'hlc' | 'options' | 'self'>;

/** Invariant: every issued stamp has ms below the ceiling. */
export class StampSource extends DurableCeiling {
  readonly #parts: StampSourceParts;
  /** 32 hexadecimal digits, unique to this member. */
  readonly #actor: string;
  /** Where this life's clock began. */
  readonly #floor: Stamp;
  #closed = false;

  constructor(parts: StampSourceParts) {
    super(parts, ceilingKey);
    this.#parts = parts;
    this.#actor = parts.self.replaceAll('-', '');
    this.#floor = readCeiling(parts.engine);
  }

  /**
   * Calls back with a new version: at once while the ceiling is high enough, else when it has been raised. `refused` with
   * `DISK_FULL` instead when there is no room to raise it; a later call tries again.
   * @param makesRoom the version is for a deletion: on a full disk it may use what the storage engine holds back for these
   */
  issue(done: (version: Version) => void, refused: (error: RequestError) => void, makesRoom = false): void {
    if (this.#closed) return;
    const { hlc, corrected } = this.#parts;
    const now = corrected.wallMs();
    const next = Math.max(now, hlc.latest.ms + 1);
    if (next < this.ceiling) {
      const { ms, counter } = hlc.issue(now);
      done({ ms, counter, actor: this.#actor });
    } else {
      const covered = (): void => this.issue(done, refused, makesRoom);
      const failed = (failure: WriteFailure, cause: unknown): void => {
        if (failure === 'DISK_FULL') refused(new RequestError(failure, noRoom, { cause }));
      };
      this.waiting.push({ number: next, covered, failed, makesRoom });
    }
    this.#reserveAbove(next);
  }

  /**
   * Has the next life of this member know a stamp that it did not issue: soon, and usually already, for the ceiling is ahead.
   * What the last life left is known anyway; to reserve above that again would push the clock ahead with every start.
   */
  remember(stamp: Stamp): void {
    if (compareStamps(stamp, this.#floor) <= 0 || this.#parts.failures.freeSpace.fullForMs !== undefined) return;
    this.#reserveAbove(stamp.ms);
  }

  /** Issues nothing any more, so that the next life begins right behind the last stamp, not where one might have been issued. */
  async close(): Promise<void> {
    this.#closed = true;
    // On a full disk a deletion that waits would raise the ceiling again, after the lower ceiling that is written below.
    this.waiting = [];
    const lowestMs = this.#parts.hlc.latest.ms + 1;
    if (lowestMs < this.written) await this.#parts.engine.put(ceilingKey, encodeWholeNumber(lowestMs));
  }

  /**
   * Stamps rise as the clock does, or by a millisecond now and then. So the ceiling is kept ahead of the clock, and only a
   * little ahead of a stamp that is beyond it.
   */
  #reserveAbove(ms: number): void {
    if (this.#closed) return;
    const now = this.#parts.corrected.wallMs();
    const { stampReserveMs: reserveMs } = this.#parts.options;
    this.reserve(Math.max(now + reserveMs / 2, ms), Math.max(now + reserveMs, ms + Math.max(1, reserveMs / 4)));
  }
}

/** The floor for this life's clock: above every stamp that earlier lives issued. */
export function readCeiling(engine: StorageEngine): Stamp {
  const stored = engine.getSync(ceilingKey);
  if (stored === undefined) return { ms: 0, counter: 0 };
  return { ms: Math.min(decodeWholeNumber(stored), maxStampMs), counter: 0 };
}
