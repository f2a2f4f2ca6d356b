/**
 * The only error class of this package. It says what failed, whether a retry may help, and whether a write was made.
 */
import type { Key } from './key.ts';
import type { Receipt } from './receipt.ts';
import type { Sibling } from './siblings.ts';

/** The error codes. Programs compare them, so codes may be added but never renamed. docs/reference/client-errors.md explains each code. */
export type KvErrorCode =
  | 'INVALID_TARGET'
  | 'INVALID_OPTION'
  | 'INVALID_TIMEOUT'
  | 'UNREACHABLE'
  | 'CLUSTER_REPLACED'
  | 'UNAUTHENTICATED'
  | 'FORBIDDEN'
  | 'CLOSED'
  | 'ABORTED'
  | 'KEY_EMPTY'
  | 'KEY_TOO_LONG'
  | 'KEY_INVALID'
  | 'INVALID_KEYS'
  | 'ANSWER_TOO_LARGE'
  | 'VALUE_TOO_LARGE'
  | 'INVALID_VALUE'
  | 'INVALID_CONTENT_TYPE'
  | 'INVALID_TTL'
  | 'UNDECODABLE_VALUE'
  | 'SCHEMA'
  | 'KEYSPACE_EXISTS'
  | 'KEYSPACE_FIXED'
  | 'KEYSPACE_RESIZING'
  | 'NO_ROOM'
  | 'MEMBER_DOWN'
  | 'MEMBERS_TOO_OLD'
  | 'INVALID_KEYSPACE'
  | 'TOO_MANY_KEYSPACES'
  | 'CONFIRMATION_NEEDED'
  | 'INVALID_LIMIT'
  | 'INVALID_CURSOR'
  | 'CHANGES_NOT_KEPT'
  | 'SIBLINGS'
  | 'TOO_MANY_SIBLINGS'
  | 'RESOLVE'
  | 'INVALID_CONTEXT'
  | 'CONTEXT_FULL'
  | 'WRITE_TOO_OLD'
  | 'UNKNOWN_KEYSPACE'
  | 'INVALID_QUORUM'
  | 'NOT_SUPPORTED'
  | 'TOO_FEW_REPLICAS'
  | 'TOO_FEW_VOTERS'
  | 'REPAIR_INCOMPLETE'
  | 'NOT_READY'
  | 'STAMP_TOO_FAR_AHEAD'
  | 'DISK_FULL'
  | 'INVALID_CONDITION'
  | 'CONFLICT'
  | 'LOCK_LOST'
  | 'LOCK_DELAYED'
  | 'BUSY'
  | 'QUEUE_FULL'
  | 'OPERATION_FORGOTTEN'
  | 'TIMEOUT'
  | 'WRITE_UNKNOWN'
  | 'SUM_UNKNOWN'
  | 'SOME_FAILED'
  | 'DEFECT'
  | 'REFUSED';

export type Outcome<Result> =
  { readonly ok: true; readonly result: Result } | { readonly ok: false; readonly error: KvError };

export interface KvErrorDetails {
  readonly outcome?: 'rejected' | 'unknown' | 'applied' | undefined;
  readonly receipt?: Receipt | undefined;
  readonly key?: Key | undefined;
  readonly keys?: readonly Key[] | undefined;
  readonly raw?: Uint8Array | undefined;
  readonly version?: string | undefined;
  readonly siblings?: readonly Sibling<unknown>[] | undefined;
  readonly context?: string | undefined;
  readonly outcomes?: readonly Outcome<unknown>[] | undefined;
  readonly cause?: unknown;
}

/**
 * Errors go into logs. So the message and the enumerable fields hold no token and no stored value: `raw`, `siblings` and `outcomes` are
 * not enumerable.
 */
export class KvError extends Error {
  override readonly name = 'KvError';
  readonly code: KvErrorCode;
  /** True if the same call may succeed later. */
  readonly retryable: boolean;
  /** The outcome of a write: `rejected` if nothing was stored, `unknown` if it may have been stored, `applied` with `SUM_UNKNOWN`. */
  readonly outcome: 'rejected' | 'unknown' | 'applied' | undefined;
  /** The answer of each replica, if a coordinator contacted them. */
  readonly receipt: Receipt | undefined;
  /** The key whose value could not be read. */
  readonly key: Key | undefined;
  /** After a `CONFLICT` of an atomic change: the keys whose checks failed, or whose increments were refused. */
  declare readonly keys: readonly Key[] | undefined;
  /** The stored bytes that could not be read as a value. */
  declare readonly raw: Uint8Array | undefined;
  /** After a failed condition: the key's current version. For a key without a value, it means "still has no value". */
  readonly version: string | undefined;
  /** The unresolved values, in the order of their versions. */
  declare readonly siblings: readonly Sibling<unknown>[] | undefined;
  /** Pass this context to the `set` that replaces the siblings. */
  readonly context: string | undefined;
  /** After `setMany` and similar calls: the outcome of each key, in the order of the keys. */
  declare readonly outcomes: readonly Outcome<unknown>[] | undefined;
  /**
   * Set if `bulkLoad` stopped while it waited for a pair. It still writes that pair, and this resolves to the outcome once the
   * source is closed, or to undefined if the source ends or fails first. It never rejects.
   */
  declare readonly late?: Promise<(Outcome<unknown> & { readonly key: Key | undefined }) | undefined>;

  /** A program may load this package twice, as an ES module and as CommonJS. `instanceof` accepts the errors of both. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === KvError ? brand in Object(value) : super[Symbol.hasInstance](value);
  }

  constructor(code: KvErrorCode, message: string, details: KvErrorDetails = {}) {
    super(message);
    this.code = code;
    this.retryable = details.outcomes?.every((each) => each.ok || each.error.retryable) ?? retryableCodes.has(code);
    this.outcome = details.outcome;
    this.receipt = details.receipt;
    this.key = details.key;
    if (details.keys !== undefined) this.keys = details.keys;
    this.version = details.version;
    this.context = details.context;
    const { raw, siblings, outcomes, cause } = details;
    if (raw !== undefined || siblings !== undefined || outcomes !== undefined)
      Object.defineProperties(this, { raw: hidden(raw), siblings: hidden(siblings), outcomes: hidden(outcomes) });
    if (cause === undefined) return;
    // Define a schema's issues as a getter, so that `console.log` does not print them: they may contain the stored value.
    Object.defineProperty(
      this,
      'cause',
      Array.isArray(cause) ? { get: (): unknown => cause, configurable: true } : hidden(cause),
    );
  }
}

const brand = Symbol.for('@kv/client-sdk.KvError');
Object.defineProperty(KvError.prototype, brand, { value: true });

function hidden(value: unknown): PropertyDescriptor {
  return { value, writable: true, configurable: true };
}

/**
 * Copies an error, so that its stack leads to the caller. Most errors are created in the callback of a timer or a
 * socket, whose stack says nothing about the call. In a `catch` after an `await`, V8 adds the frames of all awaiting
 * functions, and a successful call pays nothing. For this, each function between here and the caller must `await`, not
 * just return the promise.
 * @param outcome used if the error has none: such a write was refused before it was sent
 */
export function atCaller<Thrown>(error: Thrown, outcome?: 'rejected'): Thrown | KvError {
  if (error === shedError) return withoutStack(outcome);
  if (!(error instanceof KvError)) return error;
  const { code, message, raw, siblings, outcomes, cause } = error;
  const { receipt, key, keys, version, context } = error;
  const details = {
    outcome: error.outcome ?? outcome,
    receipt,
    key,
    keys,
    raw,
    version,
    siblings,
    context,
    outcomes,
    cause,
  };
  return new KvError(code, message, details);
}

/** Returns a copy of {@link shedError} without a stack trace, which would cost more than the rest of the refusal. */
function withoutStack(outcome: 'rejected' | undefined): KvError {
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
  // Use `Reflect.set`, because an assignment would throw if `Error` is frozen.
  Reflect.set(Error, 'stackTraceLimit', 0);
  const error = new KvError('BUSY', shedError.message, { outcome });
  Reflect.set(Error, 'stackTraceLimit', limit);
  return error;
}

export function closedError(): KvError {
  return new KvError('CLOSED', 'the client was closed');
}

/**
 * Wraps an unexpected error of one operation in a batch.
 * @param outcome for a write
 */
export function asKvError(error: unknown, outcome?: 'unknown'): KvError {
  if (error instanceof KvError) return error;
  return new KvError('DEFECT', `this is a defect of the client: ${messageOf(error)}`, { outcome, cause: error });
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

const retryableCodes: ReadonlySet<KvErrorCode> = new Set([
  'UNREACHABLE',
  'TOO_FEW_REPLICAS',
  'TOO_FEW_VOTERS',
  'REPAIR_INCOMPLETE',
  'NOT_READY',
  'STAMP_TOO_FAR_AHEAD',
  'DISK_FULL',
  'CONTEXT_FULL',
  'BUSY',
  'QUEUE_FULL',
  'OPERATION_FORGOTTEN',
  'WRITE_TOO_OLD',
  'TIMEOUT',
  'WRITE_UNKNOWN',
  'REFUSED',
]);

/** The error for a call that cannot begin in time. All such calls share it, because an overloaded client refuses thousands a second. */
export const shedError: KvError = new KvError(
  'BUSY',
  'the nodes were overloaded, so the request was not sent: try again later',
);
