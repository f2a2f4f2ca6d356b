/**
 * How far deletions were forgotten in a range, its owners never forget: else a write from before one of them comes in, and what was
 * deleted is back. Nor does a member that takes a copy over, which is where it could get lost. Checked while the simulation runs.
 */
import { compareStamps, type Stamp } from '@kv/quorum';
import type { Violation } from '../history/history.ts';

/** An owner told another one its watermark. */
export interface WatermarkClaim {
  readonly member: string;
  /** Which copy of the range it has, see {@link Succession}. */
  readonly copy: string;
  readonly range: string;
  readonly watermark: Stamp;
  /** Virtual milliseconds. */
  readonly at: number;
}

export class WatermarkMemory {
  readonly #highest = new Map<string, WatermarkClaim>();
  readonly #violations: Violation[] = [];

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  claim(claim: WatermarkClaim): void {
    const { member, copy, range, watermark, at } = claim;
    const name = `${copy} ${range}`;
    const before = this.#highest.get(name);
    if (before === undefined || compareStamps(watermark, before.watermark) >= 0) {
      this.#highest.set(name, claim);
      return;
    }
    const then = `${before.member} had ${before.watermark.ms} at ${before.at.toFixed(1)}`;
    const message = `${member} has the watermark ${watermark.ms} of ${range} at ${at.toFixed(1)}, but ${then}`;
    this.#violations.push({ check: 'watermark-memory', operations: [], message });
  }
}
