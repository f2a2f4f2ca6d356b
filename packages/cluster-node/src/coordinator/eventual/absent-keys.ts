/**
 * Fallbacks have only hints, so they know nothing of most stored keys. A get therefore calls a key absent on their word alone only if
 * all owners are down, in every data centre. Otherwise it asks the owners again, and fails unless one of them answers.
 */
import { compareVersions, type Receipt } from '@kv/quorum';
import { isGone } from '../../base/record.ts';
import type { StoredReadResult } from '../request/read-driver.ts';
import { maxAnswers } from '../request/request-plan.ts';

/**
 * True if the client would get no value, and no owner has had a say. A deletion or an expired value in a hint counts too, because the
 * owners may have a later write.
 * @param nowMs the wall time against which values expire
 */
export function needsOwner(result: StoredReadResult, nowMs: number): boolean {
  if (result.receipt.mode !== 'sloppy') return false;
  const isAbsent = result.outcome === 'found' ? isGone(result.value, nowMs) : result.outcome === 'absent';
  return isAbsent && !result.receipt.replicas.some(isWordOfOwner);
}

/** Joins the answer of the fallbacks with that of the owners. The receipt stays sloppy, because fewer than R owners have answered. */
export function withOwners(ofFallbacks: StoredReadResult, ofOwners: StoredReadResult): StoredReadResult {
  const fallbacks = ofFallbacks.receipt.replicas.filter(({ role }) => role === 'fallback');
  const replicas = [...ofOwners.receipt.replicas.filter(({ role }) => role === 'primary'), ...fallbacks];
  const isFailure = ofOwners.outcome !== 'found' && ofOwners.outcome !== 'absent';
  const isHintNewer =
    ofFallbacks.outcome === 'found' &&
    (ofOwners.outcome !== 'found' || compareVersions(ofFallbacks.version, ofOwners.version) > 0);
  const { needed, got } = (isFailure ? ofOwners : ofFallbacks).receipt;
  const result = isHintNewer && !isFailure ? ofFallbacks : ofOwners;
  return {
    ...result,
    receipt: { ...result.receipt, mode: 'sloppy', needed, got, replicas: replicas.slice(0, maxAnswers) },
  };
}

function isWordOfOwner({ role, answer }: Receipt['replicas'][number]): boolean {
  return role === 'primary' && (answer === 'absent' || answer === 'held');
}
