/** Helpers for the caller's iterable of keys or pairs, which may stay idle for ever, or throw while writes fail too. */
import { onAbort } from '../routing/signals.ts';
import type { KvError } from '../values/errors.ts';

/**
 * Passes the items on, and ends as soon as the signal aborts, even while the source has no item. It closes the source,
 * as `break` does in a loop. It does not wait for a quiet source to close: a generator does that only after its next item.
 * @param onLate called if the signal aborts during a read, which cannot be taken back. Neither promise rejects.
 */
export function untilAborted<Item>(
  items: AsyncIterable<Item>,
  signal: AbortSignal,
  onLate: (read: Promise<IteratorResult<Item>>, closed: Promise<void>) => void,
): AsyncIterable<Item> {
  const source = items[Symbol.asyncIterator]();
  const end = { done: true, value: undefined } as const;
  const abandon = async (): Promise<void> => {
    // Destroy a Node.js stream, because its pending read would keep the process alive.
    const stream = items as { pipe?: unknown; destroy?: () => void };
    if (stream.pipe !== undefined) stream.destroy?.();
    await source.return?.();
  };
  const next = async (): Promise<IteratorResult<Item>> => {
    const read = signal.aborted ? undefined : Promise.resolve(source.next());
    let forget: (() => void) | undefined;
    const first = await new Promise<IteratorResult<Item> | undefined>((resolve, reject) => {
      if (signal.aborted) resolve(undefined);
      else forget = onAbort(signal, () => resolve(undefined));
      read?.then(resolve, reject);
    }).finally(() => forget?.());
    if (first !== undefined) return first;
    const closed = abandon().catch(() => undefined);
    if (read !== undefined)
      onLate(
        read.catch(() => end),
        closed,
      );
    return end;
  };
  const close = async (): Promise<IteratorResult<Item>> => (await source.return?.()) ?? end;
  return { [Symbol.asyncIterator]: () => ({ next, return: close }) };
}

/**
 * Returns the error to throw after the source has thrown `error`. Callers recognise their own error, so it stays the same object, and gets
 * the failure of the writes as its property `writeError`.
 */
export function withWriteError(error: unknown, writeError: KvError | undefined): unknown {
  if (writeError === undefined) return error;
  if (Object(error) === error && Reflect.set(error as object, 'writeError', writeError)) return error;
  return Object.assign(new Error('the source failed, and so did some writes', { cause: error }), { writeError });
}
