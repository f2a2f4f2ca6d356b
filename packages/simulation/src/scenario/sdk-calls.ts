/**
 * Turns a planned operation into calls of the SDK: with timeouts, signals, bursts of writes that are not awaited, crowds of gets,
 * and calls on many keys.
 */
import type { OperationTarget, PlannedIntent } from '../keyspaces/keyspace-kind.ts';
import { keysOf } from '../options/keyspace-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { WorkloadOptions } from './options.ts';
import { kindOf } from './scenarios.ts';

export interface PlannedCall {
  readonly id: string;
  /** Virtual milliseconds after the first call. The calls with 0 are made in one turn of the event loop. */
  readonly afterMs: number;
  readonly intent: PlannedIntent;
}

/** The share of writes that are followed by a burst of writes to the same key. */
const burstShare = 0.25;
/** The possible numbers of further writes in a burst. The longest burst makes the SDK skip writes. */
const burstLengths = [1, 1, 2, 2, 3, 5, 12];
/** The share of writes whose key gets many concurrent gets, and the sizes of those waves. Three or more gets share reads. */
const crowdShare = 0.1;
const crowdWaves = [3, 1, 4, 1, 3];
/** The share of operations that become a call on many keys, and the most keys of such a call. */
const manyKeysShare = 0.15;
const maxKeysOfCall = 8;
const timeoutShare = 0.15;
const signalShare = 0.1;

/** A burst has at most one delete, because the frames of two deletes could not be told apart. */
export function planCalls(
  random: SeededRandom,
  first: PlannedIntent,
  target: OperationTarget,
  { timeoutMs }: Pick<WorkloadOptions, 'timeoutMs'>,
): PlannedCall[] {
  const many = random.fork('many-keys');
  if (many.chance(manyKeysShare)) return planManyKeys(many, first, target, timeoutMs);
  const calls = [{ id: target.id, afterMs: 0, intent: asCall(random, first, timeoutMs) }];
  const length = first.kind !== 'get' && random.chance(burstShare) ? random.pick(burstLengths) : 0;
  const gapMs = random.chance(0.5) ? 0 : random.logBetween(0.5, 200);
  for (let number = 1, afterMs = 0; number <= length; number += 1) {
    const id = `${target.id}+${number}`;
    const hasDelete = calls.some(({ intent }) => intent.kind === 'delete');
    const keyspace = { ...target.keyspace, readShare: 0, ...(hasDelete && { deleteShare: 0 }) };
    const intent = kindOf(keyspace).plan(random, { ...target, keyspace, id });
    afterMs += gapMs * random.next();
    calls.push({ id, afterMs, intent: asCall(random, intent, timeoutMs) });
  }
  const crowd = random.fork('crowd');
  return first.kind !== 'get' && crowd.chance(crowdShare) ? [...calls, ...planCrowd(crowd, target, timeoutMs)] : calls;
}

/**
 * Plans a call such as `getMany`, `setMany` or `batch`. Like `bulkLoad`, it makes one marked call for each key, so that the history has the
 * end of each. Some keys have their own timeout or signal, as in a batch.
 */
function planManyKeys(
  random: SeededRandom,
  first: PlannedIntent,
  target: OperationTarget,
  timeoutMs: number,
): PlannedCall[] {
  const others = random.shuffled(keysOf(target.keyspace).filter((key) => key !== target.key));
  const keyspace = random.chance(0.25)
    ? target.keyspace
    : { ...target.keyspace, readShare: Number(first.kind === 'get') };
  return [target.key, ...others.slice(0, random.integer(1, maxKeysOfCall - 1))].map((key, number) => {
    const id = number === 0 ? target.id : `${target.id}&${number}`;
    const intent = number === 0 ? first : kindOf(keyspace).plan(random, { ...target, keyspace, key, id });
    return { id, afterMs: 0, intent: { ...asCall(random, intent, timeoutMs), isOneOfMany: true } };
  });
}

/** The gets have the same level, because only such gets share a read. */
function planCrowd(random: SeededRandom, target: OperationTarget, timeoutMs: number): PlannedCall[] {
  const keyspace = { ...target.keyspace, readShare: 1 };
  const get = kindOf(keyspace).plan(random, { ...target, keyspace });
  const gapMs = random.logBetween(0.5, 50);
  return crowdWaves
    .flatMap((size, wave) => Array.from({ length: size }, () => wave * gapMs))
    .map((afterMs, number) => ({ id: `${target.id}*${number}`, afterMs, intent: asCall(random, get, timeoutMs) }));
}

/** The SDK stamps every write, and has no condition `absent-since`. */
function asCall(random: SeededRandom, intent: PlannedIntent, defaultMs: number): PlannedIntent {
  return {
    ...intent,
    stamped: true,
    ...(intent.condition === 'absent-since' && { condition: 'absent' }),
    ...(random.chance(timeoutShare) && { timeoutMs: Math.ceil(random.logBetween(2, 2 * defaultMs)) }),
    ...(random.chance(signalShare) && { abortAfterMs: random.logBetween(0.1, defaultMs) }),
  };
}
