/** Redis clients cannot repeat a write safely, so the node does it for them, as the SDK does for its callers. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChangeResult, RequestError } from '@kv/cluster-node';
import type { Version } from '@kv/quorum';
import { ReplyError } from '@kv/resp';
import { maxAtomicKeys } from '@kv/wire';
import { asReplyError, unavailable, unknownOutcome } from './refusals.ts';

export const tryTimeoutMs = 3000;
/** A command is not tried again on a busy node after this long, so that an overload leaves no long backlog. */
const busyForMs = 2000;
const pausesMs = [10, 50, 200, 500];

/** Turns a call of the entrance into a promise. */
export function ask<Result>(
  call: (done: (result: Result) => void, refused: (error: RequestError) => void) => void,
): Promise<Result> {
  return new Promise(call);
}

/**
 * Repeats a request until it is served, the pauses are used up, or the next try would begin after `retryUntil`.
 * @param tryOnce returns a ReplyError if another try may succeed, and throws if none can
 * @param retryUntil on the clock of `performance.now()`
 * @param keys the number of keys. Bulk commands wait for each other even without overload, so they get all their time
 * @throws ReplyError of the last try
 */
export async function retry<Result>(
  tryOnce: () => Promise<Result | ReplyError>,
  retryUntil: number = Number.POSITIVE_INFINITY,
  keys = 1,
): Promise<Result> {
  const busyUntil = keys > maxAtomicKeys ? retryUntil : performance.now() + busyForMs;
  let wasUnknown = false;
  for (let tries = 0; ; tries++) {
    const result = await tryOnce().catch((error: unknown) => refuseUnlessBusy(error, busyUntil));
    if (!(result instanceof ReplyError)) return result;
    const pauseMs = pausesMs[tries];
    if (pauseMs === undefined) throw result;
    // Only another try can learn whether a write was made. So such a write gets one, however late it is.
    const isOwedTry: boolean = result.code === 'UNKNOWN' && !wasUnknown;
    if (!isOwedTry && performance.now() + pauseMs > retryUntil) throw result;
    wasUnknown ||= isOwedTry;
    await sleep(pauseMs);
  }
}

/** A Redis client does not repeat a command that was refused as `BUSY`. While the node does, the client waits and sends less. */
function refuseUnlessBusy(error: unknown, until: number): ReplyError {
  const replied = asReplyError(error);
  const isBusy = error instanceof RequestError && error.code === 'BUSY';
  if (isBusy && replied instanceof ReplyError && performance.now() < until) return replied;
  throw replied;
}

/**
 * Tries a change until it is applied or conflicts. Once a try has an unknown outcome, all later ones have its stamp. So
 * the change is made once at most, and a later try learns what became of it.
 * @throws ReplyError
 */
export function changeOnce(
  stamp: () => Promise<Version>,
  change: (operation: Version) => Promise<ChangeResult>,
  retryUntil?: number,
): Promise<Extract<ChangeResult, { outcome: 'applied' | 'conflict' }>> {
  let uncertain: Version | undefined;
  return retry(async () => {
    let reason: string;
    try {
      const operation = uncertain ?? (await stamp());
      const result = await change(operation);
      if (result.outcome === 'applied' || result.outcome === 'conflict') return result;
      reason = result.reason;
      // `forgotten` says that this try did nothing, because its stamp was too old for the key.
      if (result.outcome === 'unknown' && reason !== 'forgotten') uncertain = operation;
    } catch (error) {
      if (uncertain === undefined || !(error instanceof RequestError)) throw error;
      reason = error.code;
    }
    return (uncertain === undefined ? unavailable : unknownOutcome)(reason);
  }, retryUntil);
}
