/** The codes for mistakes of a caller. Reads and writes return their outcomes as values, and never throw them. */
export type QuorumErrorCode = 'INVALID_VERSION' | 'INVALID_QUORUM' | 'INVALID_ARGUMENT' | 'STAMP_TOO_FAR_AHEAD';

export class QuorumError extends Error {
  override readonly name = 'QuorumError';
  readonly code: QuorumErrorCode;

  constructor(code: QuorumErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** Why a set of siblings refuses a write. */
export type SiblingErrorCode = 'TOO_MANY_SIBLINGS' | 'WRITE_TOO_OLD' | 'INVALID_CONTEXT';

export class SiblingError extends Error {
  override readonly name = 'SiblingError';
  readonly code: SiblingErrorCode;

  constructor(code: SiblingErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}
