import type { Receipt } from '../operations/receipt.ts';

/**
 * - `WRITE_REJECTED`: no store has the write, and none will get it.
 * - `WRITE_UNKNOWN`: fewer than W stores confirmed it. Some may have it, so a later read may return it.
 * - `READ_FAILED`: fewer than R stores answered, or too few of them took the repair.
 */
export type ReplicationErrorCode = 'WRITE_REJECTED' | 'WRITE_UNKNOWN' | 'READ_FAILED';

const summaries: Readonly<Record<ReplicationErrorCode, string>> = {
  WRITE_REJECTED: 'the write was stored nowhere',
  WRITE_UNKNOWN: 'the write may or may not take effect',
  READ_FAILED: 'the read failed',
};

/** A call did not reach its quorum. The `cause` is the first error of a store, if one failed. */
export class ReplicationError extends Error {
  override readonly name = 'ReplicationError';
  readonly code: ReplicationErrorCode;
  /** The answer of each store. */
  readonly receipt: Receipt;

  constructor(code: ReplicationErrorCode, why: string, receipt: Receipt, cause: unknown) {
    const answers = receipt.replicas.map(({ replica, answer, reason }) => `${replica}: ${reason ?? answer}`);
    const message = `${summaries[code]} (${why}): ${receipt.got} of the ${receipt.needed} needed stores answered; ${answers.join('; ')}`;
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.receipt = receipt;
  }
}
