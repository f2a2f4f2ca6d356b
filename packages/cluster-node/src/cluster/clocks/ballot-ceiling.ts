/**
 * A ballot that is at least as high as all that this member's acceptors were ever offered, also before a restart. If an acceptor's promise
 * is damaged on the disk, the acceptor can promise this ballot instead, and so promises no less than before.
 */
import { type Ballot, maxStampCounter, type Stamp } from '@kv/quorum';
import { systemKey } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { WriteFailure } from '../../base/storage-failures.ts';
import { ballotsPerMs } from './ballot-source.ts';
import { DurableCeiling } from './durable-ceiling.ts';

const reserve = 3000 * ballotsPerMs;

export class BallotCeiling extends DurableCeiling {
  /** The highest counter that this member was asked about; of its lives before only the ceiling is known. */
  #offered: number = this.ceiling;

  constructor(parts: Uses<'engine' | 'failures'>) {
    super(parts, systemKey('ballot-ceiling'));
  }

  /**
   * Calls back when the ballot is below what is remembered: at once nearly always.
   * @param makesRoom it is for a deletion: on a full disk it may use what the storage engine holds back for these
   */
  cover({ counter }: Ballot, covered: () => void, failed: (failure: WriteFailure) => void, makesRoom = false): void {
    this.#offered = Math.max(this.#offered, counter);
    if (counter < this.ceiling) covered();
    else this.waiting.push({ number: counter, covered, failed, makesRoom });
    this.reserve(counter + reserve / 2, Math.min(counter + reserve, Number.MAX_SAFE_INTEGER));
  }

  /** A seal up to which is a promise not below any that was ever made here. */
  get seal(): Stamp {
    return sealAbove(this.written);
  }

  /** As {@link seal}, and hardly above what was promised: proposers outbid it at once. */
  get offered(): Stamp {
    return sealAbove(this.#offered);
  }
}

function sealAbove(counter: number): Stamp {
  return { ms: Math.ceil(counter / ballotsPerMs), counter: maxStampCounter };
}
