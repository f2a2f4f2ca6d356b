/** Builds the requests for atomic changes and reads of several keys, and interprets their replies. */
import { formatVersion } from '@kv/quorum';
import type { AtomicChange, AtomicChangeReply, AtomicPart, AtomicWrite, Message } from '@kv/wire';
import { maxAtomicBytes, maxAtomicKeys } from '@kv/wire/internal';
import type { Judge, Request, RetryRules, Verdict } from '../routing/request.ts';
import type { Route } from '../routing/topology-view.ts';
import type { WriteTime } from '../routing/write-clock.ts';
import { KvError } from '../values/errors.ts';
import { type Key, keyText } from '../values/key.ts';
import { clientReceipt, type NameOf, type Receipt } from '../values/receipt.ts';
import { failedChange } from './change.ts';
import { anyCause } from './increment.ts';
import { noAnswer, notRead, type ReadAnswer, readAnswer } from './verdict.ts';

export interface AtomicResult {
  readonly outcome: 'applied';
  /** The version of every value that the change wrote. */
  readonly version: string;
  /** The answers of the owners of the lowest key, which decide the change. */
  readonly receipt: Receipt;
}

/** A part of a change, with its key as the caller gave it. */
export interface NamedPart extends AtomicPart {
  readonly given: Key;
}

/** @throws KvError INVALID_KEYS */
export function checkKeyCount(count: number): void {
  if (count >= 1 && count <= maxAtomicKeys) return;
  throw new KvError('INVALID_KEYS', `an atomic call must have 1 to ${maxAtomicKeys} keys, got ${count}`);
}

/** Returns the size of the keys and values. @throws KvError VALUE_TOO_LARGE */
function checkedBytes(parts: readonly AtomicPart[]): number {
  const bytes = parts.reduce((sum, { key, to }) => sum + key.length + (to?.type === 'put' ? to.value.length : 0), 0);
  if (bytes <= maxAtomicBytes) return bytes;
  const limit = `the keys and values of an atomic change must have at most ${maxAtomicBytes} bytes`;
  throw new KvError('VALUE_TOO_LARGE', `${limit}, got ${bytes}`);
}

/** Returns the lowest key. Its first owner performs two steps of the change, and so coordinates the change with the fewest messages. */
export function lowestKey(keys: readonly Uint8Array[]): Uint8Array {
  return keys.reduce((lowest, key) => {
    const at = key.findIndex((byte, index) => byte !== lowest[index]);
    return at < 0 || (key[at] ?? 0) < (lowest[at] ?? -1) ? key : lowest;
  });
}

const atomicRules: RetryRules = {
  isStrong: true,
  // Do not hedge early, because two concurrent attempts would compete for all keys of the change.
  isCostly: true,
  adapt: (message, { isRetry }) => (isRetry ? { ...(message as AtomicChange), retry: true } : message),
};

/** A conflict is returned as a result for the caller to throw, because the request driver retries on errors of its own. */
export function atomicChangeRequest(
  clock: WriteTime,
  to: Route,
  parts: readonly NamedPart[],
): Request<AtomicResult | KvError> {
  /** The deadlines are fixed when the request is first sent, and stay the same if it gets a new stamp. */
  let sent: AtomicPart[] | undefined;
  /** Caches the deadline for each time to live, so that values with the same time to live expire together. */
  const deadlines: Record<number, number | undefined> = {};
  const withDeadline = (write: AtomicWrite | undefined): AtomicWrite | undefined => {
    if (write?.type !== 'put' || write.deadline !== undefined) return write;
    const { type, contentType, value, ttlMs = to.ttlMs } = write;
    const deadline = ttlMs === 0 ? undefined : (deadlines[ttlMs] ??= clock.deadlineAfter(ttlMs));
    return { type, contentType, value, ttlMs, deadline };
  };
  return {
    kind: 'write',
    rules: atomicRules,
    to,
    bytes: checkedBytes(parts),
    message: (): Message => {
      sent ??= parts.map((part) => ({ key: part.key, condition: part.condition, to: withDeadline(part.to) }));
      return { type: 'atomic-change', operation: clock.stamp(), parts: sent };
    },
    judge: (reply, nameOf) =>
      reply.type === 'atomic-change-reply' ? verdictOf(reply, parts, nameOf) : noAnswer(reply),
  };
}

function verdictOf(
  reply: AtomicChangeReply,
  parts: readonly NamedPart[],
  nameOf: NameOf,
): Verdict<AtomicResult | KvError> {
  const receipt = clientReceipt(reply.receipt, nameOf);
  if (reply.outcome === 'applied') {
    const result = { outcome: 'applied', version: formatVersion(reply.version), receipt } as const;
    return { type: 'settled', result, observed: reply.version };
  }
  if (reply.outcome !== 'conflict') return failedChange(reply, receipt);
  const failed = parts.filter((_, index) => reply.failed.includes(index));
  return { type: 'settled', result: conflictError(failed, receipt) };
}

export const maxNamedKeys = 5;

/** @param causeOf completes the sentence that begins with a key */
export function conflictError(
  failed: readonly NamedPart[],
  receipt: Receipt | undefined,
  causeOf: (part: NamedPart) => string = possibleCauses,
): KvError {
  const causes = failed.slice(0, maxNamedKeys).map((part) => `key ${keyText(part.given)} ${causeOf(part)}`);
  if (failed.length > maxNamedKeys) causes.push(`${failed.length - maxNamedKeys} more keys failed`);
  const keys = failed.map(({ given }) => given);
  return new KvError('CONFLICT', `${causes.join('; ')}; nothing was changed`, { outcome: 'rejected', receipt, keys });
}

export function possibleCauses({ condition, to }: Pick<AtomicPart, 'condition' | 'to'>): string {
  const check = condition.type === 'absent' ? 'has a value' : 'does not have the checked version';
  const ofCheck = condition.type === 'none' ? [] : [check];
  const ofAddition = to?.type === 'add' ? [anyCause] : [];
  return [...ofCheck, ...ofAddition].join(', or ');
}

/** Returns the answers in the order of the keys. */
export const judgeAtomicRead: Judge<ReadAnswer[]> = (message, nameOf) => {
  if (message.type !== 'atomic-read-reply') return notRead(message, nameOf);
  const result = message.entries.map((entry) =>
    readAnswer({ ...entry, found: entry.value === undefined ? 'absent' : 'found' }, nameOf),
  );
  return { type: 'settled', result };
};
