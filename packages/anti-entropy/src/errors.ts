/** Mistakes of a caller or a peer. */
export type AntiEntropyErrorCode = 'INVALID_OPTION' | 'INVALID_REQUEST';

/** An error with a stable `code`. A bad response from a peer does not throw: it ends the exchange as `refused`. */
export class AntiEntropyError extends Error {
  override readonly name = 'AntiEntropyError';
  readonly code: AntiEntropyErrorCode;

  constructor(code: AntiEntropyErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}
