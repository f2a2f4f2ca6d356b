/** A failure that `kv` reports by its message alone, without a stack. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode = 1;
  /** Such as `UNKNOWN_BACKUP`, for callers that handle it. */
  readonly code: string | undefined;

  constructor(message: string, code?: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
