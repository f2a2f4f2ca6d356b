/** Says which writes to a key commute, and which may be skipped. `key-queues.ts` applies these rules. */
import { formatVersion, parseVersion } from '@kv/quorum';
import type { AtomicPart } from '@kv/wire';
import { hasBounds } from '@kv/wire/internal';
import { absentVersion } from '../values/conditions.ts';
import type { WriteResult } from '../values/receipt.ts';
import type { EncodedValue } from '../values/value.ts';
import type { BlindWrite } from './key-queues.ts';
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
 * A skipped write counts as made just before the write that replaced it. Its version has the same timestamp and a lower
 * actor, so it lies between the key's previous version and the new one.
 */
export function blindWrite(value: EncodedValue | undefined, isStrong: boolean): BlindWrite<WriteResult> {
  return {
    kind: kindOf(value),
    resultBefore(later, distance) {
      const { actor, ...stamp } = parseVersion(later.version);
      const rank = Math.max(0, parseInt(actor.slice(0, rankDigits), 16) - distance);
      const lower = { ...stamp, actor: rank.toString(16).padStart(rankDigits, '0').padEnd(actor.length, '0') };
      const version = formatVersion(value === undefined && isStrong ? absentVersion(lower) : lower);
      if (isStrong) return { ...later, version };
      return { ...later, version, outcome: 'superseded', winner: later.winner ?? later.version };
    },
  };
}
