/** The codes for mistakes of a caller. An existing ring throws only for an argument that has the wrong type or is out of range. */
export type RingErrorCode =
  | 'INVALID_ARGUMENT'
  | 'NO_SERVERS'
  | 'INVALID_SERVER'
  | 'DUPLICATE_SERVER'
  | 'INVALID_PARTITIONS'
  | 'INVALID_COPIES'
  | 'INVALID_OWNERS'
  | 'OUT_OF_RANGE'
  | 'RINGS_DIFFER';

export class RingError extends Error {
  override readonly name = 'RingError';
  readonly code: RingErrorCode;

  constructor(code: RingErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}
