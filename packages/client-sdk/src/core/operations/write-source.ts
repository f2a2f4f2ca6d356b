/** The caller's iterable of keys or pairs, which may stay quiet for ever, or fail while writes fail too. */
import { onAbort } from '../routing/signals.ts';
import type { KvError } from '../values/errors.ts';

/**
 * Passes the items on, and ends as soon as the signal aborts, even while the source has no item. It closes the source,
 * as `break` does in a loop. It does not wait for a quiet source to close: a generator does that only after its next item.
 */
export function untilAborted<Item>(items: AsyncIterable<Item>, signal: AbortSignal): AsyncIterable<Item> {
  const source = items[Symbol.asyncIterator]();
  const abandon = async (): Promise<void> => {
    // This ends the wait of a Node.js stream, which would keep the process alive.
    const stream = items as { pipe?: unknown; destroy?: () => void };
    if (stream.pipe !== undefined) stream.destroy?.();
    await source.return?.();
  };
  const next = async (): Promise<IteratorResult<Item>> => {
    let forget: (() => void) | undefined;
    try {
      return await new Promise((resolve, reject) => {
        const stop = (): void => {
          resolve({ done: true, value: undefined });
          abandon().catch(() => undefined);
        };
        if (signal.aborted) return stop();
        forget = onAbort(signal, stop);
        Promise.resolve(source.next()).then(resolve, reject);
      });
    } finally {
      forget?.();
    }
  };
  const close = async (): Promise<IteratorResult<Item>> =>
    (await source.return?.()) ?? { done: true, value: undefined };
  return { [Symbol.asyncIterator]: () => ({ next, return: close }) };
}

/**
 * Returns what to throw after the source has thrown `error`. Callers recognise their own error, so it stays the same
 * object, and gets the failure of the writes as its property `writeError`.
 */
export function withWriteError(error: unknown, writeError: KvError | undefined): unknown {
  if (writeError === undefined) return error;
  if (Object(error) === error && Reflect.set(error as object, 'writeError', writeError)) return error;
  return Object.assign(new Error('the source failed, and so did some writes', { cause: error }), { writeError });
}
