/** The error with which a request ends. It says what is known after all attempts, not only what went wrong last. */
import { KvError } from './errors.ts';

export interface RequestHistory {
  /** True if an attempt may have reached a node, and the node has not said that it did nothing. */
  readonly isInDoubt: boolean;
  /** The most telling error of the attempts so far. */
  readonly last: KvError | undefined;
  /** True if the node was reached, but had so much to answer that nothing was sent to it. */
  readonly waitsForItsTurn: boolean;
}

export function writeError(error: KvError, { isInDoubt, last }: RequestHistory): KvError {
  const { code, message, receipt, cause } = error;
  if (!isInDoubt) return new KvError(code, message, { outcome: 'rejected', receipt, cause });
  if (code === 'ABORTED') return new KvError(code, message, { outcome: 'unknown', receipt, cause });
  const text = `the write may have happened: ${message}`;
  return new KvError('WRITE_UNKNOWN', text, { outcome: 'unknown', receipt: receipt ?? last?.receipt, cause: error });
}

export function timeoutError(timeoutMs: number, { isInDoubt, last, waitsForItsTurn }: RequestHistory): KvError {
  const text = `no answer within ${timeoutMs} ms`;
  if (last === undefined && waitsForItsTurn) return new KvError('BUSY', `${text}: it was never sent`);
  if (last === undefined) return new KvError('TIMEOUT', text);
  const code = isInDoubt ? 'TIMEOUT' : last.code;
  return new KvError(code, `${text}; the last attempt: ${last.message}`, { receipt: last.receipt, cause: last });
}
