/** Redis clients cannot repeat a write safely, so the node does it for them, as the SDK does for its callers. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChangeResult, RequestError } from '@kv/cluster-node';
import type { Receipt, Version } from '@kv/quorum';
import { ReplyError, type RequestOptions } from '@kv/resp';
import { maxAtomicKeys } from '@kv/wire/internal';
import { asReplyError, unavailable, unknownOutcome } from './refusals.ts';

export const tryTimeoutMs = 3000;
/**
 * A command waits this long for a busy node, so that an overload leaves no long backlog. The time begins anew whenever another
 * command of its connection is served, so a pipeline may be of any length.
 */
const busyForMs = 2000;
const pausesMs = [10, 50, 200, 500];

/** When a request of each connection was last served, on the clock of `performance.now()`. */
const servedAt = new WeakMap<NonNullable<RequestOptions['tenant']>, number>();

/** Turns a call of the entrance into a promise. */
export function ask<Result>(
  call: (done: (result: Result) => void, refused: (error: RequestError) => void) => void,
): Promise<Result> {
  return new Promise(call);
}

/**
 * Repeats a request until it is served, the pauses are used up, or the next try would begin after `retryUntil`.
 * @param tryOnce gets the time that it may wait for a busy node. Returns a ReplyError if another try may succeed, and throws if none can
 * @param keys the number of keys. Bulk commands wait for each other even without overload, so they get all their time
 * @throws ReplyError of the last try
 */
export async function retry<Result>(
  tryOnce: (maxWaitMs: number | undefined) => Promise<Result | ReplyError>,
  { tenant, retryUntil = Number.POSITIVE_INFINITY, waitsSince = performance.now() }: RequestOptions = {},
  keys = 1,
): Promise<Result> {
  const advancedAt = (): number => Math.max(waitsSince, (tenant && servedAt.get(tenant)) ?? 0);
  const isBulk = keys > maxAtomicKeys;
  const busyUntil = (): number => (isBulk ? retryUntil : advancedAt() + busyForMs);
  let [failures, seenAdvance, wasUnknown] = [0, advancedAt(), false];
  for (;;) {
    const maxWaitMs = isBulk ? undefined : busyUntil() - performance.now();
    const result = await tryOnce(maxWaitMs).catch((error: unknown) => refuseUnlessBusy(error, busyUntil()));
    if (!(result instanceof ReplyError)) {
      if (tenant !== undefined) servedAt.set(tenant, performance.now());
      return result;
    }
    // BUSY does not count as a failed try while other commands of the connection are being served.
    if (isBusy(result.cause) && advancedAt() > seenAdvance) {
      [failures, seenAdvance] = [0, advancedAt()];
      continue;
    }
    const pauseMs = pausesMs[failures++];
    if (pauseMs === undefined) throw result;
    // Only another try can find out whether a write was applied. So a write with an unknown outcome gets one more try, even after the
    // deadline.
    const isOwedTry: boolean = result.code === 'UNKNOWN' && !wasUnknown;
    if (!isOwedTry && performance.now() + pauseMs > retryUntil) throw result;
    wasUnknown ||= isOwedTry;
    await sleep(pauseMs);
  }
}

function isBusy(error: unknown): boolean {
  return error instanceof RequestError && error.code === 'BUSY';
}

/** Makes `BUSY` retryable until `until`, because Redis clients do not retry it. The waiting client also sends less meanwhile. */
function refuseUnlessBusy(error: unknown, until: number): ReplyError {
  const replied = asReplyError(error);
  if (isBusy(error) && replied instanceof ReplyError && performance.now() < until) return replied;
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
  options?: RequestOptions,
): Promise<Extract<ChangeResult, { outcome: 'applied' | 'conflict' }>> {
  let uncertain: Version | undefined;
  return retry(async () => {
    let reason: string;
    let receipt: Receipt | undefined;
    try {
      const operation = uncertain ?? (await stamp());
      const result = await change(operation);
      if (result.outcome === 'applied' || result.outcome === 'conflict') return result;
      ({ reason, receipt } = result);
      // `forgotten` says that this try did nothing, because its stamp was too old for the key.
      if (result.outcome === 'unknown' && reason !== 'forgotten') uncertain = operation;
    } catch (error) {
      if (uncertain === undefined || !(error instanceof RequestError)) throw error;
      reason = error.code;
    }
    return (uncertain === undefined ? unavailable : unknownOutcome)(reason, receipt);
  }, options);
}
