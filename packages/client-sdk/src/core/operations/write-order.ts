/** Says which writes to a key commute, and which may be skipped. `key-queues.ts` applies these rules. */
import { formatVersion, type Version } from '@kv/quorum';
import type { AtomicPart } from '@kv/wire';
import { hasBounds } from '@kv/wire/internal';
import type { WriteResult } from '../values/receipt.ts';
import type { EncodedValue } from '../values/value.ts';
import type { Addition } from './write-request.ts';

/** All writes of an eventual keyspace form one group: versions and contexts order them, in whatever order they arrive. */
export const eventualGroups: readonly string[] = ['eventual'];

/**
 * Returns the group of additions that commute with this one. Additions with bounds commute only if they are identical. The time to live is
 * part of the group, because the first addition may create the counter.
 */
export function groupOfAddition(addition: Addition): string {
  const { by, min, max, ttlMs } = addition;
  return hasBounds(addition) ? `add ${ttlMs} ${by} ${min} ${max}` : `add ${ttlMs}`;
}

/**
 * Returns the group of one part of an atomic change. An addition with bounds has no group and runs alone, because it may fail the whole
 * change, so its order matters.
 */
export function groupOfPart({ condition, to }: AtomicPart): string | undefined {
  if (to === undefined) return 'check';
  return to.type === 'add' && condition.type === 'none' && !hasBounds(to) ? groupOfAddition(to) : undefined;
}

/**
 * Returns the same string for writes that a node would accept or refuse alike, by permission and by size. Sizes are rounded up to a power
 * of two, because the size limit is a power of two.
 */
export function kindOf(value: EncodedValue | undefined): string {
  return value === undefined ? 'delete' : `put ${Math.ceil(Math.log2(Math.max(1024, value.bytes.length)))}`;
}

/** The number of leading hexadecimal digits of an actor that a JavaScript number holds exactly. */
const rankDigits = 12;

/**
 * The version of a write that counts as made `distance` calls before another. It has the same timestamp and a lower
 * actor, so it lies between the key's previous version and the later write's.
 */
export function versionBelow({ ms, counter, actor }: Version, distance: number): Version {
  const rank = Math.max(0, parseInt(actor.slice(0, rankDigits), 16) - distance);
  return { ms, counter, actor: rank.toString(16).padStart(rankDigits, '0').padEnd(actor.length, '0') };
}

/** In last-write-wins keyspaces: the result of a write that was skipped in favour of a later write. */
export function supersededBy(later: WriteResult, version: Version): WriteResult {
  return { ...later, version: formatVersion(version), outcome: 'superseded', winner: later.winner ?? later.version };
}
