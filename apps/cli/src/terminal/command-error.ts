/** Why a command could not do what it was asked, in a sentence for whoever typed it. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  /** What the command `kv` ends with; by this it knows that there is nothing to say but the message. */
  readonly exitCode = 1;
  /** Such as `UNKNOWN_BACKUP`, for callers that handle it. */
  readonly code: string | undefined;

  constructor(message: string, code?: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
