/**
 * The write conditions `ifMatch` and `ifAbsent`. A write that cannot check its condition fails, so a condition is never silently ignored.
 */
import { formatVersion, parseVersion, QuorumError, sameVersion, type Version } from '@kv/quorum';
import type { ChangeCondition } from '@kv/wire';
import { needsStrongKeyspace } from '@kv/wire/internal';
import { KvError } from './errors.ts';
import type { Conditions } from './options.ts';
import type { Receipt } from './receipt.ts';

/** The suffix of the actor that marks the version of a key without a value. Actors are random, so no write has this suffix. */
const absentMark = 'fffffffffffffff0';

const neverWritten: Version = { ms: 0, counter: 0, actor: '0'.repeat(32) };

/**
 * The version that callers get for a key without a value in a strong keyspace. As a condition it means "still has no value". The
 * tombstone's version cannot serve for this: tombstones are purged, and the tombstone of an expired lock has the version that the old
 * holder knows. The marked version keeps the form of a version, and its place in the order of versions.
 * @param last the version of the deletion or of the expired value; undefined if the key has none
 */
export function absentVersion(last: Version = neverWritten): Version {
  return { ms: last.ms, counter: last.counter, actor: last.actor.slice(0, -absentMark.length) + absentMark };
}

/** @throws KvError INVALID_CONDITION */
export function conditionOf(conditions: Conditions, name = 'ifMatch'): ChangeCondition {
  const { ifMatch, ifAbsent = false } = conditions;
  if (ifMatch === undefined) {
    if (ifAbsent || !('ifMatch' in conditions)) return { type: ifAbsent ? 'absent' : 'none' };
    const advice =
      'pass ifAbsent: true to require that the key has no value, or leave ifMatch out to write in any case';
    throw new KvError('INVALID_CONDITION', `ifMatch must be a version, got undefined: ${advice}`);
  }
  const version = parseCondition(ifMatch, name);
  if (version.actor.endsWith(absentMark)) return { type: 'absent' };
  if (ifAbsent) throw new KvError('INVALID_CONDITION', 'a write must have ifMatch or ifAbsent, not both');
  return { type: 'version', version };
}

function parseCondition(ifMatch: string, name: string): Version {
  try {
    return parseVersion(String(ifMatch));
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error;
    // The message does not quote the text, because callers may pass a secret value as `ifMatch` by mistake.
    throw new KvError('INVALID_CONDITION', `${name} must be the version of an entry, of the form <16 hex>-<32 hex>`);
  }
}

/** True if the key meets the condition. @param version the version of the key's value, or undefined if the key has no value */
export function holds(condition: ChangeCondition, version: Version | undefined): boolean {
  return (
    condition.type === 'none' || sameVersion(version, condition.type === 'version' ? condition.version : undefined)
  );
}

/** The name of the condition in these options, if there is one. */
export function conditionIn({ ifMatch, ifAbsent }: Conditions): keyof Conditions | undefined {
  if (ifMatch !== undefined) return 'ifMatch';
  return ifAbsent ? 'ifAbsent' : undefined;
}

/** @throws KvError NOT_SUPPORTED if the options have a condition, which an eventual keyspace cannot check */
export function refuseCondition(keyspace: string, options: Conditions): void {
  const option = conditionIn(options);
  if (option === undefined) return;
  throw new KvError('NOT_SUPPORTED', needsStrongKeyspace(option, keyspace));
}

/** @param version the version of the key's value, or undefined if the key has no value */
export function conflictError({ version, receipt }: { version: Version | undefined; receipt: Receipt }): KvError {
  const current = formatVersion(version ?? absentVersion());
  const found = version === undefined ? 'the key has no value' : `the key has the version ${current}`;
  return new KvError('CONFLICT', `${found}; nothing was changed`, { outcome: 'rejected', receipt, version: current });
}
