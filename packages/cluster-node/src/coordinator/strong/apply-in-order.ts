/** Expresses several changes of one key as one pure function of its value. register-change.ts does so for each of them. */
import { type Change, noOperations, recall, type Stamp, type Version } from '@kv/quorum';
import type { RegisterValue } from '@kv/wire';
import type { ChangeDecision } from '@kv/wire/internal';
import type { ChangeOutcome } from './register-change.ts';

/** One change as a function of the register. */
export interface Step {
  readonly operation: Version;
  readonly apply: (current: RegisterValue | undefined) => Change<RegisterValue, ChangeOutcome>;
}

export interface Decided {
  /** `applied` if any change is. */
  readonly outcome: 'applied' | 'unchanged';
  /** Undefined for a change that the register has forgotten, or that must not pass such a change. */
  readonly decisions: readonly (ChangeDecision | undefined)[];
  /** Present if the register has forgotten a change: the highest stamp that it has forgotten. */
  readonly forgotten: Stamp | undefined;
}

type Blocked = Extract<ChangeOutcome, { outcome: 'blocked' }>;

/** Behind a forgotten change, no new one is made. So the client can give all of them new stamps, and keep their order. */
export function applyInOrder(
  steps: readonly Step[],
  current: RegisterValue | undefined,
): Change<RegisterValue, Decided | Blocked> {
  const decisions: (ChangeDecision | undefined)[] = [];
  let value = current;
  let forgotten: Stamp | undefined;
  for (const { operation, apply } of steps) {
    if (forgotten !== undefined && recall(value?.memory ?? noOperations, operation).kind !== 'done') {
      decisions.push(undefined);
      continue;
    }
    const { next = value, result } = apply(value);
    if (result.outcome === 'blocked') return { result };
    if (result.outcome === 'forgotten') forgotten = result.forgotten;
    decisions.push(result.outcome === 'forgotten' ? undefined : decisionOf(result));
    value = next;
  }
  const outcome = decisions.some((decision) => decision?.outcome === 'applied') ? 'applied' : 'unchanged';
  return { next: value === current ? undefined : value, result: { outcome, decisions, forgotten } };
}

function decisionOf(result: Extract<ChangeOutcome, { outcome: 'applied' | 'conflict' }>): ChangeDecision {
  if (result.outcome === 'conflict') return { outcome: 'conflict', ...(result.version && { version: result.version }) };
  return { outcome: 'applied', version: result.version, ...(result.sum !== undefined && { count: result.sum }) };
}
