/**
 * Expresses a change as a pure function of the key's current value, because a proposer may call it several times. The
 * value remembers the latest operations, so a retry through any member is applied only once.
 */
import {
  type Change,
  compareStamps,
  compareVersions,
  type MemoryLimits,
  nextStamp,
  noOperations,
  recall,
  rememberLast,
  sameVersion,
  type Stamp,
  type Version,
} from '@kv/quorum';
import { type ChangeMemory, type PendingIntent, type RegisterValue, versionOfMeta } from '@kv/wire';
import { isTombstoneMeta } from '@kv/wire/internal';
import { pendingIntentIn } from '../../base/intents.ts';
import { isExpired, isWritten, noVersion, type StoredRecord, tombstoneRecord } from '../../base/record.ts';
import type { RequestCondition } from '../../base/requests.ts';

/**
 * How many operations a register remembers: the last one of each client, and others while there is space. Higher: a retry is
 * recognised after more changes. An operation costs about 10 bytes, a sum 8, and a client 16. The format allows 64.
 */
export const rememberedOperations: MemoryLimits = { few: 16, many: 64, crowdedMs: 10_000 };

export interface KeyChange {
  /** The stamp that identifies the change. It is the same for every retry. */
  readonly operation: Version;
  readonly condition: RequestCondition;
  /** Builds the new record. Returns undefined if the change does not apply to the current one, which is a conflict. */
  readonly record: (version: Version, current: StoredRecord | undefined) => StoredRecord | undefined;
  /**
   * A time that has certainly passed, in milliseconds since 1970. All attempts use it to decide whether the value has
   * expired.
   */
  readonly nowMs: number;
  /** Only for an addition: reads the number in a record. */
  readonly sumIn?: ((record: StoredRecord) => number | undefined) | undefined;
}

export type ChangeOutcome =
  /**
   * The version is the operation's stamp, raised above the previous version if necessary, so versions follow the real
   * order of changes. `sum` is the result of this addition, never of a later one. It is absent if the register no
   * longer knows it.
   */
  | { readonly outcome: 'applied'; readonly version: Version; readonly sum?: number }
  /** `version` is that of the conflicting value, if there was one. `current` is that value, if the key still has it. */
  | { readonly outcome: 'conflict'; readonly version?: Version; readonly current?: StoredRecord }
  /** The register has forgotten operations up to this stamp, so the change may have been applied. */
  | { readonly outcome: 'forgotten'; readonly forgotten: Stamp }
  /** An atomic change holds the key. Nothing was done, and nothing is remembered. */
  | { readonly outcome: 'blocked'; readonly intent: PendingIntent };

export type ConflictOutcome = Extract<ChangeOutcome, { outcome: 'conflict' }>;

type ChangeStep = Change<RegisterValue, ChangeOutcome>;
type Applied = Extract<ChangeMemory, { outcome: 'applied' }>;
type Conflict = Extract<ChangeMemory, { outcome: 'conflict' }>;

export function changeOnce(change: KeyChange): (current: RegisterValue | undefined) => ChangeStep {
  const { operation, condition, record, nowMs, sumIn } = change;
  return (current) => {
    const live = withoutExpired(current, nowMs);
    /** The next value if the change writes nothing: a tombstone if the value has expired, or else `undefined`, which keeps it. */
    const kept = live === current ? undefined : live;
    const memory = live?.memory ?? noOperations;
    const known = recall(memory, operation);
    if (known.kind === 'forgotten') {
      return { next: kept, result: { outcome: 'forgotten', forgotten: memory.forgotten ?? operation } };
    }
    const before = live && versionOfMeta(live.meta);
    /** Undefined if the key has no value, or its value was deleted. */
    const found = live === undefined || isTombstoneMeta(live.meta) ? undefined : before;
    if (known.kind === 'done') return { next: kept, result: recalled(known.result, live, found, sumIn) };
    const intent = pendingIntentIn(live);
    if (intent !== undefined) return { result: { outcome: 'blocked', intent } };
    const atomic = live?.atomic;
    const version = versionAbove(versionAbove(operation, before), atomic?.stamp);
    const made = holds(condition, found, before) ? record(version, live) : undefined;
    if (made !== undefined) {
      const applied = { outcome: 'applied', version } as const;
      const result = withSum(applied, sumIn?.(made));
      const remembered = rememberLast<ChangeMemory>(memory, operation, result, rememberedOperations);
      const next = { meta: made.meta, value: made.value, memory: remembered };
      // Other keys may still depend on a committed intent.
      return { next: atomic?.intent === undefined ? next : { ...next, atomic: { ...atomic, frees: false } }, result };
    }
    const conflict: Conflict = { outcome: 'conflict', ...(found !== undefined && { version: found }) };
    const result = withCurrent(conflict, live, found);
    // A conflict is final: another try of the operation may still be under way, and must not succeed after this answer. So the key
    // remembers the conflict, unless the condition can never hold again: versions only rise.
    const isOver = condition.type === 'version' && before && compareVersions(condition.version, before) <= 0;
    if (isOver === true) return { next: kept, result };
    // A key that never had a value may still get the version in the condition. So it gets a tombstone that remembers the conflict. This
    // tombstone is purged like any other, but it has the placeholder's actor, because nobody has deleted the key.
    const { meta, value } =
      live ?? tombstoneRecord({ ms: operation.ms, counter: operation.counter, actor: noVersion.actor });
    return {
      next: {
        meta,
        value,
        memory: rememberLast<ChangeMemory>(memory, operation, conflict, rememberedOperations),
        ...(atomic && { atomic }),
      },
      result,
    };
  };
}

/**
 * Turns a value whose deadline has passed into a tombstone of the same version. The first request that finds such a
 * value deletes it. That is a write, so it must wait for a pending intent, whose change may have checked the value.
 */
export function withoutExpired(current: RegisterValue | undefined, nowMs: number): RegisterValue | undefined {
  if (current === undefined || !isExpired(current, nowMs) || pendingIntentIn(current) !== undefined) return current;
  return { ...current, ...tombstoneRecord(versionOfMeta(current.meta)) };
}

/** Returns the conflict of a condition with a register whose value has not expired, or undefined if the condition holds. */
export function conflictWith(
  condition: RequestCondition,
  live: RegisterValue | undefined,
): ConflictOutcome | undefined {
  if (holdsFor(condition, live?.meta)) return undefined;
  if (live === undefined || isTombstoneMeta(live.meta)) return { outcome: 'conflict' };
  return { outcome: 'conflict', version: versionOfMeta(live.meta), current: { meta: live.meta, value: live.value } };
}

/** @param meta of the key's value or tombstone, if it has one */
export function holdsFor(condition: RequestCondition, meta: Uint8Array | undefined): boolean {
  const latest = meta && versionOfMeta(meta);
  return holds(condition, meta === undefined || isTombstoneMeta(meta) ? undefined : latest, latest);
}

/**
 * @param version the version of the value, or undefined if the key has no value
 * @param latest the version of the value or of the tombstone
 */
export function holds(condition: RequestCondition, version: Version | undefined, latest?: Version): boolean {
  switch (condition.type) {
    case 'none':
      return true;
    case 'absent':
      return version === undefined;
    case 'absent-since':
      return version === undefined && (!isWritten(latest) || compareVersions(latest, condition.version) <= 0);
    case 'version':
      return sameVersion(version, condition.version);
    case 'test':
      return condition.holds(version);
  }
}

/**
 * The outcome of an operation that an earlier try has applied. If the register has no sum for an addition, the value
 * itself gives the sum until the next change.
 * @param found the version of the present value
 */
function recalled(
  result: ChangeMemory,
  live: RegisterValue | undefined,
  found: Version | undefined,
  sumIn: KeyChange['sumIn'],
): ChangeOutcome {
  if (result.outcome === 'conflict') return withCurrent(result, live, found);
  const isLast = live !== undefined && sameVersion(found, result.version);
  return result.sum === undefined && isLast ? withSum(result, sumIn?.(live)) : result;
}

function withSum(result: Applied, sum: number | undefined): Applied {
  return sum === undefined ? result : { outcome: 'applied', version: result.version, sum };
}

/**
 * Adds the present value of the key to a conflict, if this value caused the conflict.
 * @param found the version of the present value
 */
function withCurrent(result: Conflict, live: RegisterValue | undefined, found?: Version): ChangeOutcome {
  if (result.version === undefined) return result;
  const isThere = live !== undefined && sameVersion(found, result.version);
  return isThere ? { current: { meta: live.meta, value: live.value }, ...result } : result;
}

/** The timestamp itself must rise, not only the actor, because it is the fencing token of a lock. */
function versionAbove(operation: Version, current: Stamp | undefined): Version {
  if (current === undefined || compareStamps(operation, current) > 0) return operation;
  const { ms, counter } = nextStamp(current);
  return { ms, counter, actor: operation.actor };
}
