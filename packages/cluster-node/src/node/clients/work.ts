/** The work that each kind of request causes, as `WorkQueue` counts it. */
import type { AtomicPart, Change } from '@kv/wire';
import { maxAtomicKeys } from '@kv/wire/internal';
import { nameOfKey } from '../../base/range.ts';
import type { ChangeRequest } from '../../base/requests.ts';
import { writesLock } from '../../coordinator/request/lock-rules.ts';
import type { Work } from './work-queue.ts';

export const readWork: Work = { lane: 'read', cost: 1, isOneRound: true };
export const writeWork: Work = { lane: 'write', cost: 1, isOneRound: true, isWrite: true };
/** A change of a strong key. */
export const changeWork: Work = { lane: 'write', cost: 1, isWrite: true };
const firstReadWork: Work = { ...changeWork, isWrite: false };
/**
 * Lock changes never wait: a late renewal would cost the holder its lock, and a new lock has already waited for its
 * read.
 */
const lockWork: Work = { ...changeWork, isUrgent: true };
/** A page asks several owners, and may take some rounds. */
export const scanWork: Work = { lane: 'scan', cost: 8 };

/** @param keys the keys that a change holds. Undefined for a plain read, and empty for a read that prepares a change */
export function workOfKeys(count: number, keys?: readonly string[]): Work {
  const lane = count > maxAtomicKeys ? 'bulk' : keys === undefined ? 'atomic-read' : 'atomic-change';
  return { lane, cost: Math.max(1, count), keys };
}

/** Pages stay out of the lanes of gets and puts, so that single calls do not wait behind them. Nor do reads wait behind writes. */
export function workOfPage(keys: number, isWrite: boolean): Work {
  return { lane: isWrite ? 'write-page' : 'read-page', cost: keys, isOneRound: true, isWrite };
}

export function workOfRestore(records: number): Work {
  return { lane: 'bulk', cost: Math.max(1, records), isOneRound: true, isWrite: true };
}

/** A change that only checks its keys holds none. */
export function workOfParts(parts: readonly AtomicPart[], keyspaceId: number, isInDoubt = false): Work {
  const writes = parts.some(({ to }) => to !== undefined);
  const { lane, cost, keys } = workOfKeys(
    parts.length,
    writes ? parts.map(({ key }) => nameOfKey({ partition: 0, keyspaceId, key })) : undefined,
  );
  return { lane, cost, keys, isInDoubt, isWrite: true };
}

/** The work of a command that is known only by its kind and its number of keys. */
export function workOfCommand(kind: 'read' | 'write' | 'scan', keys: number): Work {
  if (kind === 'scan') return scanWork;
  if (keys > 1) return workOfKeys(keys, kind === 'write' ? [] : undefined);
  return kind === 'write' ? writeWork : readWork;
}

/** The first read of a transaction counts as the change that follows it. */
export function workOfGet(beginsTransaction: boolean): Work {
  return beginsTransaction ? firstReadWork : readWork;
}

export function workOfGets(count: number): Work {
  return { lane: 'read', cost: count, isOneRound: true };
}

export function workOfChange(change: Change | ChangeRequest): Work {
  return writesLock(change) ? lockWork : changeWork;
}
