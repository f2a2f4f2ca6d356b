/**
 * A peer never causes an exception: its bad messages result in a `refused` effect. Only the UDP member (`startMember`) uses the
 * codes `LISTEN_FAILED` and `ID_CONFLICT`.
 */
export type GossipErrorCode = 'INVALID_OPTION' | 'INVALID_ARGUMENT' | 'LISTEN_FAILED' | 'ID_CONFLICT';

/** An error of this package, with a stable `code`. */
export class GossipError extends Error {
  override readonly name = 'GossipError';
  readonly code: GossipErrorCode;

  constructor(code: GossipErrorCode, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}
