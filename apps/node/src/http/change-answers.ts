/** Turns what a coordinator says of a change in a strong keyspace into the answer over HTTP. */
import type { ChangeResult } from '@kv/cluster-node';
import { formatVersion } from '@kv/quorum';
import { diskIsFullEverywhere } from './full-disks.ts';
import { etag, type NameOf } from './key-answers.ts';
import { Problem, type ProblemCode } from './problem-details.ts';
import { deadlineText } from './time-to-live.ts';
import { receiptHeader, receiptMembers } from './receipt-header.ts';

type Failure = Extract<ChangeResult, { readonly outcome: 'unavailable' | 'unknown' }>;
type Conflict = Extract<ChangeResult, { readonly outcome: 'conflict' }>;

/**
 * The headers of a change that was made. The `ETag` of a value names its version, for the next `If-Match`; a key without
 * one has none.
 * @throws Problem CONDITION_FAILED naming the current version, and others for a change of which nobody knows
 */
export function changeHeaders(result: ChangeResult, to: 'put' | 'delete', nameOf: NameOf): Record<string, string> {
  const headers = { 'kv-outcome': result.outcome, 'kv-receipt': receiptHeader(result.receipt, nameOf) };
  switch (result.outcome) {
    case 'applied': {
      const expiry = result.deadline === undefined ? {} : { 'kv-deadline': deadlineText(result.deadline) };
      const version = { ...headers, ...expiry, 'kv-version': formatVersion(result.version) };
      return to === 'put' ? { ...version, etag: etag(result.version) } : version;
    }
    case 'conflict':
      throw conditionFailed(result, nameOf, headers);
    case 'unavailable':
    case 'unknown':
      throw failed(result, nameOf, headers);
  }
}

function conditionFailed({ version, receipt }: Conflict, nameOf: NameOf, headers: Record<string, string>): Problem {
  const current = version && formatVersion(version);
  const detail = current === undefined ? 'the key has no value' : `the key has the version ${current}`;
  return new Problem('CONDITION_FAILED', `${detail}; nothing was changed`, {
    headers: { ...headers, ...(version !== undefined && { etag: etag(version) }) },
    members: {
      outcome: 'conflict',
      ...(current !== undefined && { current }),
      ...receiptMembers(receipt, nameOf),
    },
  });
}

function failed({ outcome, reason, receipt }: Failure, nameOf: NameOf, headers: Record<string, string>): Problem {
  const { needed, got } = receipt;
  const meant = outcome === 'unknown' ? 'the change may have been made' : 'nothing was changed';
  const detail = `needed ${needed} of the key's owners to agree, got ${got}: ${failureDetails[reason]}; ${meant}`;
  const members = { outcome, ...receiptMembers(receipt, nameOf) };
  const isFull = outcome === 'unavailable' && diskIsFullEverywhere(receipt.replicas);
  // After BUSY nothing was done.
  const code = outcome === 'unknown' && reason === 'busy' ? 'CHANGE_UNKNOWN' : problemOf[reason];
  return new Problem(isFull ? 'DISK_FULL' : code, detail, { headers, members });
}

const problemOf = {
  'too-few-replicas': 'TOO_FEW_REPLICAS',
  deadline: 'DEADLINE_PASSED',
  busy: 'BUSY',
  outbid: 'DEADLINE_PASSED',
  forgotten: 'OPERATION_FORGOTTEN',
} as const satisfies Record<Failure['reason'], ProblemCode>;

const failureDetails: Readonly<Record<Failure['reason'], string>> = {
  'too-few-replicas': 'too few can answer',
  deadline: 'the deadline passed',
  busy: 'too many changes of the key wait here',
  outbid: 'other changes kept overtaking it',
  forgotten: 'too many changes came after it',
};
