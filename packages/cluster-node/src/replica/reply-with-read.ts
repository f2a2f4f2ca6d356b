/** Answers a request with the result of a read that may have to wait for the disk. */
import type { MaybePromise } from '@kv/lsm-storage/core';
import type { Message, Refusal } from '@kv/wire';
import type { Uses } from '../base/basics.ts';
import { busy, refusal } from '../base/refusals.ts';
import { isDroppedRead } from '../base/storage-failures.ts';
import type { Reply } from '../cluster/calls/handler.ts';

export type ReadReplyParts = Uses<'failures' | 'ready'>;

/**
 * @param checkAgain called after a read that had to wait. The range may have been handed over and erased meanwhile, and then the key
 * would seem to be absent.
 */
export function replyWithRead(
  parts: ReadReplyParts,
  read: () => MaybePromise<Message>,
  reply: Reply,
  checkAgain?: () => Refusal | undefined,
): void {
  let answer: MaybePromise<Message>;
  try {
    answer = read();
  } catch (error) {
    answer = refusalFor(parts, error);
  }
  if (!(answer instanceof Promise)) return reply(answer);
  const ended = (found: Message): void => reply(checkAgain?.() ?? found);
  answer.then(ended, (error: unknown) => {
    if (parts.ready()) reply(refusalFor(parts, error));
  });
}

function refusalFor({ failures }: ReadReplyParts, error: unknown): Refusal {
  if (isDroppedRead(error)) return refusal(busy, "this node's disk is too busy to answer in time");
  failures.readFailed(error);
  return refusal('STORAGE_DAMAGED', 'this node could not read the requested data from its storage');
}
