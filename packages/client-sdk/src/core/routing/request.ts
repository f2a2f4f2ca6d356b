/**
 * One request of a call: its message, the nodes that can serve it, how to judge their answers, and the error if all
 * attempts fail.
 */
import type { Version } from '@kv/quorum';
import type { Message } from '@kv/wire';
import type { LossCause } from '../transport/session.ts';
import { KvError, messageOf } from '../values/errors.ts';
import type { NameOf } from '../values/receipt.ts';
import type { Destination } from './topology-view.ts';

export interface Request<Result> {
  readonly kind: 'read' | 'write';
  readonly to: Destination;
  /** The size of the request's key and value, in bytes. */
  readonly bytes: number;
  /** Set for a write to one key. Such writes leave the send queue in call order. */
  readonly key?: Uint8Array;
  readonly rules?: RetryRules | undefined;
  /** Present if the request carries the writes of several calls. */
  readonly sharing?: Sharing;
  readonly judge: Judge<Result>;
  /**
   * Called when the request leaves the send queue; a write gets its stamp then. Called again for a new stamp after a
   * node refused the first, but only while no node can have applied the write. So a write never exists under two
   * stamps. If this throws, the request fails with the same error.
   */
  message(): Message;
}

/** How the retries of a kind of request differ from those of a last-write-wins write. */
export interface RetryRules {
  /** True if only the first node can recognise a retry. Once the write may have arrived there, no other node is tried. */
  readonly isPinned?: boolean;
  /**
   * True if a strong key recognises a retry by its timestamp. The key stores the timestamps of only its latest writes, so a late retry may
   * be refused.
   */
  readonly isStrong?: boolean;
  /** True if two concurrent attempts do harm, so that the request is not hedged early. */
  readonly isCostly?: boolean;
  /** Returns the message for one attempt. */
  readonly adapt?: (message: Message, attempt: AttemptFacts) => Message;
}

export interface AttemptFacts {
  /** True if a node may have applied an earlier attempt. */
  readonly isRetry: boolean;
  /** False if a retry at the node may make the write a second time. */
  readonly recognisesRetry: boolean;
}

export interface Sharing {
  /** True if the message has writes that must not be sent any more, unless a node may have applied them. */
  readonly isOutdated: boolean;
  /** Set by the driver, so that each call can watch its own timeout, and report its outcome if it ends early. */
  progress: RequestProgress;
  /** Called by the driver before each retry. It may abort the request. */
  endIfUnwanted(): void;
}

export interface RequestProgress {
  readonly history: RequestHistory;
  /** The moment until which the request has only waited, in a queue or for busy nodes. Infinity unless the request is running. */
  readonly waitedUntil: number;
}

export type Verdict<Result> =
  /** `observed`: a version that exists. All later stamps of this client are higher. */
  | { readonly type: 'settled'; readonly result: Result; readonly observed?: Version | undefined }
  /** The refusal is final, because every other node would refuse the request too. */
  | { readonly type: 'refused'; readonly error: KvError }
  /** `harmless`: this attempt certainly changed nothing. */
  | { readonly type: 'try-again'; readonly error: KvError; readonly harmless: boolean };

export type Judge<Result> = (message: Message, nameOf: NameOf) => Verdict<Result>;

export interface RequestHistory {
  /** True if an attempt may have reached a node, and the node has not said that it did nothing. */
  readonly isInDoubt: boolean;
  /** The most informative error of the attempts so far. */
  readonly last: KvError | undefined;
  /** True if the node was reached, but its window was full, so that nothing was sent. */
  readonly isWaitingToSend: boolean;
}

export function lostLinkError(address: string, reason: string, cause: LossCause | undefined): KvError {
  const code = cause === 'unauthenticated' ? 'UNAUTHENTICATED' : 'UNREACHABLE';
  return new KvError(code, `the link to ${address} was lost: ${reason}`);
}

/** @param cause as a session gives it to `unsendable` */
export function unsendableError(cause: unknown): KvError {
  if (cause instanceof KvError && cause.code === 'MEMBERS_TOO_OLD') return cause;
  return new KvError('NOT_SUPPORTED', `the request cannot be sent: ${messageOf(cause)}`, { cause });
}

export function writeError(error: KvError, { isInDoubt, last }: Pick<RequestHistory, 'isInDoubt' | 'last'>): KvError {
  const { code, message, receipt, cause } = error;
  if (!isInDoubt) return new KvError(code, message, { outcome: 'rejected', receipt, cause });
  if (code === 'ABORTED') return new KvError(code, message, { outcome: 'unknown', receipt, cause });
  const text = `the write may have happened: ${message}`;
  return new KvError('WRITE_UNKNOWN', text, { outcome: 'unknown', receipt: receipt ?? last?.receipt, cause: error });
}

export function timeoutError(timeoutMs: number, { isInDoubt, last, isWaitingToSend }: RequestHistory): KvError {
  const text = `no answer within ${timeoutMs} ms`;
  if (last === undefined && isWaitingToSend) return new KvError('BUSY', `${text}: the request was never sent`);
  if (last === undefined) return new KvError('TIMEOUT', text);
  const code = isInDoubt ? 'TIMEOUT' : last.code;
  return new KvError(code, `${text}; the last attempt: ${last.message}`, { receipt: last.receipt, cause: last });
}
