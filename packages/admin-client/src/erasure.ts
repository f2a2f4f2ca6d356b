/** Makes the cluster erase deleted values from its files, and waits for the end of the pass. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Credentials, requestNode } from './ask-node.ts';

export interface ErasureWait {
  readonly member: string;
  readonly reason: string;
  readonly message: string;
}

/** The answer to `GET /v1/cluster/erasure`, which is also `erasure` in the status. */
export interface ErasureStatus {
  readonly erasedUpToMs?: number | undefined;
  /** Absent if it is unknown which deleted index keys the last pass has left. */
  readonly indexKeys?:
    | {
        readonly erasedUpToMs?: number | undefined;
        readonly left?:
          | { readonly oldestMs: number; readonly newestMs: number; readonly purgedByMs: number }
          | undefined;
      }
    | undefined;
  readonly completedId: number;
  readonly withinMs?: number | undefined;
  readonly bytesWritten?: number | undefined;
  readonly isOverdue: boolean;
  readonly pass?:
    | { readonly id: number; readonly step: string; readonly share: number; readonly bytesWritten: number }
    | undefined;
  readonly heldBy: readonly ErasureWait[];
  readonly waitingFor: readonly ErasureWait[];
}

export interface EraseOptions {
  readonly credentials?: Credentials | undefined;
  /**
   * How long to wait for a node or a directory that holds the pass back.
   * A wait for a living backup or restore has no limit, and any other may stand still ten times as long. Default: 30 s.
   */
  readonly timeoutMs?: number | undefined;
  /** The next poll waits for its result. */
  readonly onProgress?: ((status: ErasureStatus) => unknown) | undefined;
}

const path = '/v1/cluster/erasure';
const pollMs = 200;
const answerWithinMs = 5000;
/** A node may stop before it has passed the request on. So the request is repeated if no pass serves it for this long. */
const repeatAfterMs = 10_000;
/** These waits show no progress, and may take hours. The nodes turn them into holds when their owner dies. */
const ownedWaits: ReadonlySet<string> = new Set(['checkpoint', 'kept-log', 'restore']);

/**
 * Erases all values that were deleted before this call, but leaves the index keys that are not purged yet. The cluster continues the pass after this call has given up.
 * @param addresses of nodes. The next one is asked if one does not answer
 * @returns the last status; `isComplete` is false if the pass has made no progress for too long
 * @throws an Error with a `code`, if a node refuses the request, or if no node answers
 */
export async function eraseValues(
  addresses: readonly string[],
  { credentials, timeoutMs = 30_000, onProgress }: EraseOptions = {},
): Promise<ErasureStatus & { readonly isComplete: boolean }> {
  const nodes = [...addresses];
  const ask = async (method?: 'POST'): Promise<ErasureStatus & { readonly requestId: number }> => {
    for (const giveUpAt = performance.now() + timeoutMs; ; await pause(pollMs)) {
      const [address = ''] = nodes;
      const answer = await requestNode(address, path, {
        ...(method && { method }),
        credentials,
        timeoutMs: answerWithinMs,
      });
      if (answer?.isOk === true) return answer.body as ErasureStatus & { readonly requestId: number };
      const { code = 'UNREACHABLE', detail = `${address} does not answer` } = (answer?.body ?? {}) as Refusal;
      if (!['UNREACHABLE', 'NOT_READY'].includes(code) || performance.now() >= giveUpAt) throw failure(code, detail);
      nodes.push(...nodes.splice(0, 1));
    }
  };
  const { requestId } = await ask('POST');
  let servedAt = performance.now();
  let last = { at: servedAt, progress: '' };
  for (; ; await pause(pollMs)) {
    const status = await ask();
    if (status.completedId >= requestId) return { ...status, isComplete: true };
    await onProgress?.(status);
    const now = performance.now();
    const { pass, heldBy, waitingFor } = status;
    // Beside an obstacle, the count of hints changes with each write, although the pass stands still.
    const progress = JSON.stringify(heldBy.length > 0 ? ['held', pass?.share] : [pass, waitingFor]);
    const hasLivingOwner = heldBy.length === 0 && waitingFor.some(({ reason }) => ownedWaits.has(reason));
    if (progress !== last.progress || hasLivingOwner) last = { at: now, progress };
    if (now - last.at > (heldBy.length > 0 ? 1 : 10) * timeoutMs) return { ...status, isComplete: false };
    if ((pass?.id ?? 0) >= requestId) servedAt = now;
    if (now - servedAt < repeatAfterMs) continue;
    await ask('POST');
    servedAt = now;
  }
}

type Refusal = Partial<Record<'code' | 'detail', string>>;

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}
