/** Says which writes to a key commute, and which may be skipped. `key-queues.ts` applies these rules. */
import { formatVersion, type Version } from '@kv/quorum';
import type { AtomicPart } from '@kv/wire';
import { hasBounds } from '@kv/wire/internal';
import type { WriteResult } from '../values/receipt.ts';
import type { EncodedValue } from '../values/value.ts';
import type { Addition } from './write-request.ts';

/** In an eventual keyspace, versions and contexts decide between writes, in whatever order they arrive. */
export const eventualGroups: readonly string[] = ['eventual'];

/** With bounds, only equal additions commute. The time to live counts for the addition that creates the counter. */
export function groupOfAddition(addition: Addition): string {
  const { by, min, max, ttlMs } = addition;
  return hasBounds(addition) ? `add ${ttlMs} ${by} ${min} ${max}` : `add ${ttlMs}`;
}

/** An addition with bounds runs alone, because it decides whether the other keys of its change are written. */
export function groupOfPart({ condition, to }: AtomicPart): string | undefined {
  if (to === undefined) return 'check';
  return to.type === 'add' && condition.type === 'none' && !hasBounds(to) ? groupOfAddition(to) : undefined;
}

/** Nodes may refuse a write for its permission or its size. Sizes are rounded up to a power of two, as their limit is one. */
export function kindOf(value: EncodedValue | undefined): string {
  return value === undefined ? 'delete' : `put ${Math.ceil(Math.log2(Math.max(1024, value.bytes.length)))}`;
}

/** The leading hexadecimal digits of an actor that a number holds exactly. */
const rankDigits = 12;

/**
 * The version of a write that counts as made `distance` calls before another. It has the same timestamp and a lower
 * actor, so it lies between the key's previous version and the later write's.
 */
export function versionBelow({ ms, counter, actor }: Version, distance: number): Version {
  const rank = Math.max(0, parseInt(actor.slice(0, rankDigits), 16) - distance);
  return { ms, counter, actor: rank.toString(16).padStart(rankDigits, '0').padEnd(actor.length, '0') };
}

/** Where the last write wins: the result of a write that was skipped for a later one. */
export function supersededBy(later: WriteResult, version: Version): WriteResult {
  return { ...later, version: formatVersion(version), outcome: 'superseded', winner: later.winner ?? later.version };
}
