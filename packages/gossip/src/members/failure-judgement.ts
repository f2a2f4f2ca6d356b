import type { GossipEffect } from '../api/gossip-effect.ts';
import type { ResolvedOptions } from '../api/gossiper-options.ts';
import type { SuspicionBounds } from '../detection/suspicion.ts';
import { byId, type MemberRecord, viewOf } from './member-record.ts';
import type { Membership } from './membership.ts';

/** Runs failure detection for the other members. While all heartbeats arrive in time, most calls skip the scan of the table. */
export class FailureJudgement {
  readonly #membership: Membership;
  readonly #options: ResolvedOptions;
  /** The members that may be suspect or down. `accused` checks only these, instead of the whole table. */
  readonly #doubted = new Set<MemberRecord>();
  /** No member's liveness can change before this time, whatever the timeout factor. */
  #quietUntil = Number.POSITIVE_INFINITY;

  constructor(membership: Membership, options: ResolvedOptions) {
    this.#membership = membership;
    this.#options = options;
  }

  /** Returns the sorted ids of the members that this member reports to its peers as suspect or down. */
  accused(): string[] {
    for (const record of this.#doubted) {
      const isAccused = record.liveness.accused && record.leftAt === null;
      if (!isAccused || this.#membership.record(record.state.id) !== record) this.#doubted.delete(record);
    }
    return [...this.#doubted].sort(byId).map(({ state }) => state.id);
  }

  /** Call this after a state of the member was merged, which may have brought its deadline forward. */
  watch(id: string): void {
    const deadline = this.#membership.record(id)?.liveness.deadline(1);
    if (deadline !== undefined && deadline < this.#quietUntil) this.#quietUntil = deadline;
  }

  /** Records that `peer` suspects the member `id` too. */
  confirm(id: string, peer: string): void {
    this.#membership.record(id)?.liveness.confirm(peer);
    this.watch(id);
  }

  /** Advances each member's liveness by at most one step. `timeoutFactor` multiplies the allowed silence. */
  judge(timeoutFactor: number, now: number): GossipEffect[] {
    if (now < this.#quietUntil) return [];
    const { others } = this.#membership;
    const effects: GossipEffect[] = [];
    let quietUntil = Number.POSITIVE_INFINITY;
    for (const record of others) {
      const { liveness } = record;
      const judgement = liveness.judge(now, timeoutFactor, () => suspicionBounds(others, record, this.#options));
      quietUntil = Math.min(quietUntil, liveness.deadline(1));
      if (judgement === 'unchanged') continue;
      this.#doubted.add(record);
      this.#membership.revision += 1;
      effects.push(
        judgement === 'suspected'
          ? { type: 'member-suspected', member: viewOf(record), phi: liveness.phi(now) }
          : { type: 'member-down', member: viewOf(record), confirmations: liveness.confirmations },
      );
    }
    this.#quietUntil = quietUntil;
    return effects;
  }
}

/** The bounds grow with the cluster, because a refutation needs more rounds to spread. Only members that are not down can confirm. */
function suspicionBounds(
  others: readonly MemberRecord[],
  suspect: MemberRecord,
  { suspicionMinMs, suspicionMaxMs, confirmations }: ResolvedOptions,
): SuspicionBounds {
  const scale = Math.max(1, Math.log10(others.length + 1));
  const confirmers = others.filter((record) => record !== suspect && record.liveness.liveness !== 'down').length;
  return {
    minMs: suspicionMinMs * scale,
    maxMs: suspicionMaxMs * scale,
    expectedConfirmations: Math.min(confirmations, confirmers),
  };
}
