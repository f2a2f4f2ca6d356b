/**
 * Tests the definition of linearizability by brute force. It looks for an order of the operations, with or without
 * those of unknown outcome, that respects real time and is legal for a plain variable. It takes exponential time, and
 * shares no code with the checker under test.
 */
import type { RegisterAction, RegisterCondition } from '../register-model.ts';
import type { TimedOperation } from '../sequential-model.ts';

type Operation = TimedOperation<RegisterAction>;

/** The version is `undefined` until an operation reports it. */
interface Held {
  readonly value: string;
  version: string | undefined;
}

export function isLinearizable(operations: readonly Operation[]): boolean {
  return ordersOf(operations).some(isLegal);
}

/** Lists every order that respects real time, with all completed operations and any subset of the others. */
function ordersOf(left: readonly Operation[]): Operation[][] {
  const none = left.every(({ endedAt }) => endedAt === Infinity) ? [[]] : [];
  const longer = left.flatMap((first) => {
    const others = left.filter((other) => other !== first);
    if (others.some((other) => other.endedAt < first.startedAt)) return [];
    return ordersOf(others).map((rest) => [first, ...rest]);
  });
  return [...none, ...longer];
}

function isLegal(order: readonly Operation[]): boolean {
  let held: Held | undefined;
  for (const { action } of order) {
    if (action.type === 'write') {
      if (action.condition !== undefined && !isMet(action.condition, held)) return false;
      held = action.value === undefined ? undefined : { value: action.value, version: action.version };
    } else if (action.type === 'read') {
      if (action.value !== held?.value || !isUnder(action.version, held)) return false;
    } else {
      if (action.version === undefined ? held !== undefined : held === undefined) return false;
      if (!isUnder(action.version, held) || isMet(action.condition, held)) return false;
    }
  }
  return true;
}

/** True if the held value has the reported version. The first report fixes an unknown version. */
function isUnder(version: string | undefined, held: Held | undefined): boolean {
  if (held === undefined || version === undefined) return true;
  held.version ??= version;
  return held.version === version;
}

function isMet(condition: RegisterCondition, held: Held | undefined): boolean {
  if (condition.type === 'value') return condition.value === held?.value;
  return held !== undefined && (held.version === undefined || held.version === condition.version);
}
