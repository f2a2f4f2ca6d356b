/**
 * Makes several changes of one key as one proposal, so that no retry, takeover or other writer comes between them. The
 * register remembers each change by its own operation, as if it had come alone.
 */
import type { Receipt, Version } from '@kv/quorum';
import { features } from '@kv/wire';
import type { OrderedChanges, OrderedChangesReply } from '@kv/wire/internal';
import { changeCounters, countAnswer } from '../../base/count-requests.ts';
import { tombstoneRecord } from '../../base/record.ts';
import type { Decided, Step } from './apply-in-order.ts';
import type { StrongDependencies, StrongRequest, Withdraw } from './dependencies.ts';
import type { Forwardable } from './forward-change.ts';
import type { PlannedChange } from './plan-change.ts';
import { emptyReceipt } from './proposal-queue.ts';
import type { Proposer } from './proposer.ts';

export interface PlannedChanges {
  readonly request: StrongRequest;
  readonly key: Uint8Array;
  /** At least one. None has a condition that is a function. */
  readonly changes: readonly (PlannedChange & { readonly operation: Version })[];
  readonly done: (reply: OrderedChangesReply) => void;
}

const effects = ['applied'] as const;

/** Returns the job that the first owner of the key makes, or else this member. */
export function orderedJob(
  dependencies: StrongDependencies,
  proposer: Proposer,
  planned: PlannedChanges,
): Forwardable<OrderedChanges> {
  const { request, key, changes, done } = planned;
  return {
    request,
    feature: features.release7,
    message: () => ({
      type: 'ordered-changes',
      key,
      changes: changes.flatMap(({ message, operation }) => (message ? { ...message(operation), operation } : [])),
    }),
    make: (mayBeMade) => make(dependencies, proposer, planned, mayBeMade),
    timeOut: () =>
      answer(dependencies, planned, failed({ outcome: 'unknown', reason: 'deadline' }, emptyReceipt(request.plan))),
    answered: done,
  };
}

/** @param mayBeMade true if another member may have made the changes already */
function make(
  dependencies: StrongDependencies,
  proposer: Proposer,
  planned: PlannedChanges,
  mayBeMade: boolean,
): Withdraw {
  const { clocks, hlc, strategies } = dependencies;
  const { request, changes } = planned;
  const nowMs = clocks.certainMs();
  const steps = changes.map(({ operation, condition, record, sumIn }) => ({
    operation,
    apply: strategies.changeOnce({ operation, condition, record, nowMs, sumIn }),
  }));
  const { operation } = steps[0] as Step;
  /** For each change: true if any attempt may have applied it. */
  const mayBeApplied = steps.map(() => mayBeMade);
  return proposer.propose<Decided>({
    request,
    bytes: changes.reduce((sum, { bytes }) => sum + bytes, 0),
    operations: changes.length,
    deletes: changes.every(({ record }) => record === tombstoneRecord),
    priority: { operation, attempt: operation },
    apply(current) {
      const step = strategies.applyInOrder(steps, current);
      if (step.result.outcome === 'blocked') return step;
      for (const [index, decision] of step.result.decisions.entries()) {
        if (decision?.outcome !== 'applied') continue;
        mayBeApplied[index] = true;
        // The clock of this member must not be behind a version that the member sends.
        hlc.merge(decision.version);
      }
      return step;
    },
    effects,
    mayBeMade,
    done({ decisions, forgotten }, receipt) {
      const reply = { type: 'ordered-changes-reply', decisions, receipt } as const;
      if (forgotten === undefined) return answer(dependencies, planned, { outcome: 'decided', ...reply });
      // The client takes its next stamps from the clock of this member.
      hlc.merge(forgotten);
      const isInDoubt = decisions.some((decision, index) => decision === undefined && mayBeApplied[index]);
      answer(dependencies, planned, { outcome: 'unknown', reason: isInDoubt ? 'outbid' : 'forgotten', ...reply });
    },
    failed: (failure) => answer(dependencies, planned, failed(failure, failure.receipt)),
  });
}

type Failure = Pick<Extract<OrderedChangesReply, { reason: unknown }>, 'outcome' | 'reason'>;

function failed({ outcome, reason }: Failure, receipt: Receipt): OrderedChangesReply {
  return { type: 'ordered-changes-reply', outcome, reason, decisions: [], receipt };
}

/** The metrics count each change as a request. */
function answer(dependencies: StrongDependencies, planned: PlannedChanges, reply: OrderedChangesReply): void {
  const { request, changes, done } = planned;
  const tookMs = dependencies.clock.monotonicMs() - request.startedAt;
  for (const [index, { bytes }] of changes.entries()) {
    const outcome = reply.decisions[index]?.outcome ?? (reply.outcome === 'unavailable' ? 'unavailable' : 'unknown');
    const answered = { recordKey: request.plan.recordKey, valueBytes: bytes, receipt: reply.receipt };
    countAnswer(dependencies, changeCounters[outcome], tookMs, answered);
  }
  done(reply);
}
