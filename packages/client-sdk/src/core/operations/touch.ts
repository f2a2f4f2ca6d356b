/** Changes the time to live of a value, and keeps its content. */
import { refuseCondition } from '../values/conditions.ts';
import { KvError } from '../values/errors.ts';
import type { Conditions, ExpiryOptions, ReadOptions, WriteOptions } from '../values/options.ts';
import type { EncodedValue } from '../values/value.ts';
import { carefulRead } from './careful-read.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { CurrentValue } from './update.ts';

export interface TouchOptions extends Omit<ReadOptions & WriteOptions, 'context'>, Conditions, ExpiryOptions {}

/**
 * Returns true if the key has a value. @throws KvError CONFLICT, INVALID_TTL; NOT_SUPPORTED with siblings, or for a condition in an
 * eventual keyspace
 */
export async function touch(call: KeyspaceCall, key: Uint8Array, options: TouchOptions): Promise<boolean> {
  if (call.conflict === 'siblings') {
    throw new KvError('NOT_SUPPORTED', 'touch needs a keyspace without siblings: use update with a ttlMs');
  }
  const { mode, ttlMs = 0 } = call.rules;
  const wanted = call.expiryIn(options) ?? { ttlMs };
  if (mode === 'strong') {
    const same = async (current: CurrentValue): Promise<EncodedValue | undefined> => {
      checkKeepsDeadline(call, current, options);
      return current && { contentType: current.contentType, bytes: current.bytes };
    };
    const { outcome } = await call.update({ key, next: same, skipsUpdateQueue: true, options, usualExpiry: wanted });
    return outcome === 'applied';
  }
  refuseCondition(call.keyspace, options);
  const deadlineNow = (): number => wanted.deadline ?? call.deadlineAfter(wanted.ttlMs ?? 0);
  const groups = [`touch ${wanted.ttlMs} ${wanted.deadline}`];
  return call.inOrder({ groups }, () => touchEventual(call, key, deadlineNow, options));
}

/** @param deadlineNow returns the deadline that a touch would set at this moment */
async function touchEventual(
  call: KeyspaceCall,
  key: Uint8Array,
  deadlineNow: () => number,
  options: TouchOptions,
): Promise<boolean> {
  const careful = { ...options, ...carefulRead(call.rules) };
  const isExplicit = options.r !== undefined || options.level !== undefined;
  const earliest = deadlineNow();
  for (let tries = 0; ; tries += 1) {
    const found = await call.read(key, isExplicit && tries === 0 ? options : careful);
    if (!found.found) return false;
    checkKeepsDeadline(call, found, options);
    // A concurrent touch may have set an equally good deadline. Without this check, many touches of one key would compete for ever.
    const { deadline = Infinity } = found;
    if (tries > 0 && deadline >= earliest && deadline <= deadlineNow()) return true;
    // If a concurrent write won, its time to live may have started before this call. So repeat the loop, and touch the winning value too.
    if ((await call.rewrite(key, found, options)).outcome === 'applied') return true;
  }
}

function checkKeepsDeadline(call: KeyspaceCall, current: CurrentValue, { ttlMs, expiresAt }: TouchOptions): void {
  if (current?.deadline === undefined || (ttlMs ?? expiresAt) !== undefined || call.rules.ttlMs) return;
  const rule = `touch must have ttlMs, because the value expires and keyspace ${call.keyspace} has no default`;
  throw new KvError('INVALID_TTL', `${rule}: pass 0 to keep the value for ever`);
}
