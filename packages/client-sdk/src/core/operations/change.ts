/** Builds the `change` messages of strong keyspaces, and interprets their replies. */
import { formatVersion, type Version } from '@kv/quorum';
import {
  type Change,
  type ChangeCondition,
  type ChangeFailure,
  type ChangeReply,
  type ChangeTo,
  decodeRecordMeta,
  type Message,
} from '@kv/wire';
import { conflictReceipt, describeFullDisks, failedForDiskSpace } from '@kv/wire/internal';
import type { Verdict } from '../routing/request.ts';
import { absentVersion, conflictError } from '../values/conditions.ts';
import { KvError, type KvErrorCode } from '../values/errors.ts';
import { clientReceipt, type NameOf, type Receipt, type WriteResult } from '../values/receipt.ts';
import { type EncodedValue, plain } from '../values/value.ts';
import { noAnswer, type VersionedValue } from './verdict.ts';
import type { Expiry, WriteKind, Written } from './write-request.ts';

export type ChangeAnswer =
  | {
      readonly outcome: 'applied';
      readonly version: Version;
      /** The sum after an addition. Undefined if this was a retry, and the key no longer stores the result of the first attempt. */
      readonly count?: number | undefined;
      readonly receipt: Receipt;
    }
  | {
      readonly outcome: 'conflict';
      /** The version of the key's value, or undefined if it had none. */
      readonly version: Version | undefined;
      /** The key's value, if the change asked for it and it still exists. */
      readonly current: Omit<VersionedValue, 'version'> | undefined;
      readonly receipt: Receipt;
    };

export interface KeyChange extends Written {
  readonly condition: ChangeCondition;
  readonly wantCurrent: boolean;
  readonly wantsTurn?: boolean;
}

export const changes: WriteKind<KeyChange, ChangeAnswer> = {
  message: changeMessage,
  judge: (message, nameOf) => (message.type === 'change-reply' ? verdictOf(message, nameOf) : noAnswer(message)),
  rules: { isStrong: true },
};

/** @param operation identifies the change, and is the same in every attempt */
function changeMessage(change: KeyChange, operation: Version, expiry: Expiry): Change {
  const { key, value, condition, wantCurrent } = change;
  const message: Change = {
    type: 'change',
    key,
    operation,
    condition,
    to: toOf(value, operation),
    wantCurrent,
    ...expiry,
  };
  return change.wantsTurn === true ? { ...message, wantsTurn: true } : message;
}

function toOf(value: KeyChange['value'], operation: Version): ChangeTo {
  if (value === undefined) return { type: 'delete' };
  if ('by' in value) return value;
  return { type: 'put', ...plain(value), ...expiryOf(value, operation) };
}

/** A change with a deadline also needs a time to live. Otherwise the node would apply the keyspace's default. */
function expiryOf({ deadline }: EncodedValue, { ms }: Version): { readonly ttlMs?: number } {
  return deadline === undefined ? {} : { ttlMs: Math.max(1, deadline - ms) };
}

/** The result of a write, from the answer to its change. @throws KvError CONFLICT */
export function writtenBy(answer: ChangeAnswer, isDeletion: boolean): WriteResult {
  if (answer.outcome === 'conflict') throw conflictError(answer);
  const { outcome, receipt } = answer;
  const version = formatVersion(isDeletion ? absentVersion(answer.version) : answer.version);
  return { outcome, version, winner: undefined, certain: true, receipt };
}

/** Splits the reply to a shared request into one reply for each decided change. A failure stays a single reply. */
export function changeRepliesIn(message: Message): Message[] {
  if (message.type !== 'ordered-changes-reply') return [message];
  if (message.outcome !== 'decided') return [{ ...message, type: 'change-reply' }];
  const { decisions, receipt } = message;
  if (decisions.length === 0) return [message];
  return decisions.map((decision) => ({
    type: 'change-reply',
    receipt: decision.outcome === 'applied' ? receipt : conflictReceipt(receipt),
    ...decision,
  }));
}

function verdictOf(reply: ChangeReply, nameOf: NameOf): Verdict<ChangeAnswer> {
  const receipt = clientReceipt(reply.receipt, nameOf);
  switch (reply.outcome) {
    case 'applied':
      return {
        type: 'settled',
        result: { outcome: 'applied', version: reply.version, count: reply.count, receipt },
        observed: reply.version,
      };
    case 'conflict':
      return { type: 'settled', result: { receipt, ...conflictIn(reply) }, observed: reply.version };
    case 'unavailable':
    case 'unknown':
      return failedChange(reply, receipt);
  }
}

export function failedChange(
  reply: Pick<Extract<ChangeReply, { readonly reason: unknown }>, 'outcome' | 'reason' | 'receipt'>,
  receipt: Receipt,
): Verdict<never> {
  const { outcome, reason } = reply;
  const code = failedForDiskSpace(reply.receipt) ? 'DISK_FULL' : failureCodes[reason];
  const error = failure(code, describeFullDisks(reply.receipt) ?? reason, receipt);
  // `forgotten` is harmless, because this attempt changed nothing. The request driver still tracks whether an earlier attempt is in doubt.
  return { type: 'try-again', error, harmless: outcome === 'unavailable' || reason === 'forgotten' };
}

function conflictIn({
  version,
  current,
}: Extract<ChangeReply, { outcome: 'conflict' }>): Omit<Extract<ChangeAnswer, { outcome: 'conflict' }>, 'receipt'> {
  const meta = current && decodeRecordMeta(current.meta);
  const bytes = current?.value;
  if (meta?.kind !== 'value' || bytes === undefined) return { outcome: 'conflict', version, current: undefined };
  const { contentType, deadline } = meta;
  return { outcome: 'conflict', version, current: { contentType, bytes, deadline } };
}

const failureCodes: Readonly<Record<ChangeFailure, KvErrorCode>> = {
  'too-few-replicas': 'TOO_FEW_REPLICAS',
  deadline: 'TIMEOUT',
  outbid: 'TIMEOUT',
  busy: 'BUSY',
  forgotten: 'OPERATION_FORGOTTEN',
};

function failure(code: KvErrorCode, reason: string, receipt: Receipt): KvError {
  const { needed, got } = receipt;
  const cause =
    got < needed
      ? `needed ${needed} of the key's owners to agree, got ${got}`
      : 'the change waited behind other changes of the key';
  return new KvError(code, `${cause} (${reason})`, { receipt });
}
