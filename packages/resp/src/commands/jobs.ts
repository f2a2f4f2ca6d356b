/** Turns plans into jobs, and checks what the store could not hold. */
import { checkValueLength } from '../execution/draft.ts';
import { Executor } from '../execution/executor.ts';
import type { Plan } from '../execution/plan.ts';
import { ReplyError } from '../protocol/reply.ts';
import type { Store } from '../store/store.ts';
import type { Arguments, Job } from './command.ts';

/** @param bytes the size of the command */
export function jobOf(store: Store, plan: Plan, bytes: number): Job {
  const { keys, effect } = plan;
  return {
    store,
    demand: { kind: effect === 'read' ? 'read' : 'write', bytes, keys: Math.min(keys.length, maxAtomicKeys) },
    isBarrier: keys.length === 0,
    keepsKeyOrder: plan.isScript === true && new Set(keys).size > 1 ? 'several-keys' : keys.length === 1,
    needs: needsOf(plan),
    run: (reservation) => Executor.of(store).run(plan, reservation),
  };
}

/** Returns the plans whose `rights` a client needs for this one. */
export function needsOf(plan: Plan): Plan[] {
  return plan.parts?.flatMap(needsOf) ?? [plan];
}

/** The most keys that a connection may watch, and for which a command reserves memory. */
export const maxAtomicKeys = 128;

/**
 * A command that the store refuses would fail with all commands of its batch, so it is refused here.
 * @throws ReplyError
 */
export function checkSizes(store: Store, keys: readonly string[], args: Arguments): void {
  for (const { length } of keys) {
    if (length > 0 && length <= store.maxKeyBytes) continue;
    throw new ReplyError(`unsupported key: a key has 1 to ${store.maxKeyBytes} bytes, got ${length}`);
  }
  for (const { length } of args) checkValueLength(store, length);
}
