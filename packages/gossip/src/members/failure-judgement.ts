import type { GossipEffect } from '../api/gossip-effect.ts';
import type { ResolvedOptions } from '../api/gossiper-options.ts';
import type { SuspicionBounds } from '../detection/suspicion.ts';
import { type MemberRecord, viewOf } from './member-record.ts';

/**
 * Judges each member's silence at `now`, and advances its liveness by at most one step. `timeoutFactor` multiplies the
 * allowed silence.
 */
export function judgeMembers(
  others: readonly MemberRecord[],
  options: ResolvedOptions,
  timeoutFactor: number,
  now: number,
): GossipEffect[] {
  const effects: GossipEffect[] = [];
  for (const record of others) {
    const { liveness } = record;
    const judgement = liveness.judge(now, timeoutFactor, () => suspicionBounds(others, record, options));
    if (judgement === 'suspected') {
      effects.push({ type: 'member-suspected', member: viewOf(record), phi: liveness.phi(now) });
    } else if (judgement === 'down') {
      effects.push({ type: 'member-down', member: viewOf(record), confirmations: liveness.confirmations });
    }
  }
  return effects;
}

/** News needs more rounds in a larger cluster, and so does a refutation. Only members that are not down can confirm. */
function suspicionBounds(
  others: readonly MemberRecord[],
  suspect: MemberRecord,
  { suspicionMinMs, suspicionMaxMs, confirmations }: ResolvedOptions,
): SuspicionBounds {
  const scale = Math.max(1, Math.log10(others.length + 1));
  const witnesses = others.filter((record) => record !== suspect && record.liveness.liveness !== 'down').length;
  return {
    minMs: suspicionMinMs * scale,
    maxMs: suspicionMaxMs * scale,
    expectedConfirmations: Math.min(confirmations, witnesses),
  };
}
