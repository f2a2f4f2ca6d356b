/** Lets a value live longer, or less long, without changing it. */
import { answersNeeded, type ConsistencyLevel, majority } from '@kv/quorum';
import { isCentreLevel } from '@kv/wire';
import { refuseCondition } from './conditions.ts';
import { KvError } from './errors.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { Conditions, ReadOptions, WriteOptions } from './options.ts';
import type { CurrentValue } from './update.ts';
import type { EncodedValue } from './value.ts';

export interface TouchOptions extends Omit<ReadOptions & WriteOptions, 'context'>, Conditions {
  /** How long the value lives, in milliseconds from now; 0: for ever. Default: the keyspace's. */
  readonly ttlMs?: number | undefined;
}

/** Whether the key has a value. @throws KvError CONFLICT; NOT_SUPPORTED with siblings, and for a condition in an eventual keyspace */
export async function touch(inside: KeyspaceCall, key: Uint8Array, options: TouchOptions): Promise<boolean> {
  if (inside.conflict === 'siblings') {
    throw new KvError('NOT_SUPPORTED', 'touch is not for keyspaces with siblings: use update with a ttlMs');
  }
  const { mode, ttlMs = 0, replicas, readLevel: level } = inside.rules;
  if (mode === 'strong') {
    const same = async (current: CurrentValue): Promise<EncodedValue | undefined> =>
      current && { contentType: current.contentType, bytes: current.bytes };
    const { outcome } = await inside.update({
      key,
      next: same,
      options: { ...options, ttlMs: options.ttlMs ?? ttlMs },
    });
    return outcome === 'applied';
  }
  refuseCondition(inside.keyspace, options);
  const careful = { ...options, ...carefulRead(level, replicas) };
  const isSaid = options.r !== undefined || options.level !== undefined;
  for (let reading: TouchOptions = isSaid ? options : careful; ; reading = careful) {
    const found = await inside.read(key, reading);
    if (!found.found) return false;
    // A write that came between has a time to live of its own, and that counts from earlier than this call's.
    if ((await inside.rewrite(key, found, options)).outcome === 'applied') return true;
  }
}

/** A replica that is behind may have something older than others have: a majority is asked at least, unless the caller says otherwise. */
function carefulRead(level: ConsistencyLevel, replicas: number): Pick<ReadOptions, 'r' | 'level'> {
  if (isCentreLevel(level)) return { r: undefined, level: level === 'local-one' ? 'local-quorum' : level };
  return { r: Math.max(answersNeeded({ name: 'r', level }, replicas), majority(replicas)), level: undefined };
}
