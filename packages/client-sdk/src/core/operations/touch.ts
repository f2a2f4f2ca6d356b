/** Changes the time to live of a value, and keeps its content. */
import { answersNeeded, type ConsistencyLevel, majority } from '@kv/quorum';
import { isCentreLevel } from '@kv/wire';
import { refuseCondition } from '../values/conditions.ts';
import { KvError } from '../values/errors.ts';
import { checkedTtl, type Conditions, type ReadOptions, type WriteOptions } from '../values/options.ts';
import type { EncodedValue } from '../values/value.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { CurrentValue } from './update.ts';

export interface TouchOptions extends Omit<ReadOptions & WriteOptions, 'context'>, Conditions {
  /** How long the value lives, in milliseconds from now; 0: for ever. Default: the keyspace's, or for ever if it has none. */
  readonly ttlMs?: number | undefined;
}

/**
 * Returns true if the key has a value. @throws KvError CONFLICT; NOT_SUPPORTED with siblings, or for a condition in an
 * eventual keyspace
 */
export async function touch(call: KeyspaceCall, key: Uint8Array, options: TouchOptions): Promise<boolean> {
  if (call.conflict === 'siblings') {
    throw new KvError('NOT_SUPPORTED', 'touch is not for keyspaces with siblings: use update with a ttlMs');
  }
  const { mode, ttlMs = 0 } = call.rules;
  if (mode === 'strong') {
    const same = async (current: CurrentValue): Promise<EncodedValue | undefined> => {
      warnIfExpiryIsLost(call, current, options);
      return current && { contentType: current.contentType, bytes: current.bytes };
    };
    const { outcome } = await call.update({
      key,
      next: same,
      skipsUpdateQueue: true,
      options: { ...options, ttlMs: options.ttlMs ?? ttlMs },
    });
    return outcome === 'applied';
  }
  refuseCondition(call.keyspace, options);
  const wantedMs = checkedTtl(options.ttlMs ?? ttlMs);
  const copied = { ...options };
  return call.inOrder({ groups: [`touch ${wantedMs}`] }, () => touchEventual(call, key, wantedMs, copied));
}

async function touchEventual(
  call: KeyspaceCall,
  key: Uint8Array,
  wantedMs: number,
  options: TouchOptions,
): Promise<boolean> {
  const { replicas, readLevel: level } = call.rules;
  const careful = { ...options, ...carefulRead(level, replicas) };
  const isExplicit = options.r !== undefined || options.level !== undefined;
  const earliest = call.deadlineAfter(wantedMs);
  for (let tries = 0; ; tries += 1) {
    const found = await call.read(key, isExplicit && tries === 0 ? options : careful);
    if (!found.found) return false;
    warnIfExpiryIsLost(call, found, options);
    // A concurrent touch has set a deadline as good as ours. Without this check, many touches of one key would compete for ever.
    const { deadline = Infinity } = found;
    if (tries > 0 && deadline >= earliest && deadline <= call.deadlineAfter(wantedMs)) return true;
    // If another write won, its time to live started before this call's. So the loop touches that value too.
    if ((await call.rewrite(key, found, options)).outcome === 'applied') return true;
  }
}

function warnIfExpiryIsLost(call: KeyspaceCall, current: CurrentValue, { ttlMs }: TouchOptions): void {
  if (current?.deadline === undefined || ttlMs !== undefined || call.rules.ttlMs) return;
  call.warn(
    'KV_TOUCH_REMOVES_TTL',
    'touch without ttlMs makes the value live for ever, because the keyspace has no default. Pass ttlMs, or 0 for ever.',
  );
}

/** Reads from at least a majority, because a single stale replica could return an old value. */
function carefulRead(level: ConsistencyLevel, replicas: number): Pick<ReadOptions, 'r' | 'level'> {
  if (isCentreLevel(level)) return { r: undefined, level: level === 'local-one' ? 'local-quorum' : level };
  return { r: Math.max(answersNeeded({ name: 'r', level }, replicas), majority(replicas)), level: undefined };
}
