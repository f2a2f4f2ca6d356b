/**
 * An async generator runs `return` and `throw` only after a waiting `next` has ended. A watch may wait for ever, so these calls must end
 * the wait first. Destroying a stream that wraps the generator calls one of them.
 */
import { onAbort } from '../routing/signals.ts';
import { atCaller } from '../values/errors.ts';

type Items<Item> = AsyncGenerator<Item, void, undefined>;

/**
 * @param open is called at the first `next`. Its items must stop waiting when the signal from `follow` aborts, which also follows the
 *   caller's signal
 */
export function stoppable<Item>(
  open: (follow: (given: AbortSignal | undefined) => AbortSignal) => AsyncIterable<Item>,
): Items<Item> {
  const stop = new AbortController();
  let isClosed = false;
  let forget: (() => void) | undefined;
  const follow = (given: AbortSignal | undefined): AbortSignal => {
    const abort = (): void => stop.abort(given?.reason);
    if (given?.aborted === true) abort();
    else forget = onAbort(given, abort);
    return stop.signal;
  };
  const items = (async function* (): Items<Item> {
    try {
      yield* open(follow);
    } catch (error) {
      if (!isClosed) throw atCaller(error);
    } finally {
      forget?.();
    }
  })();
  const finish = items.return.bind(items);
  items.return = (value) => {
    isClosed = true;
    stop.abort();
    return finish(value);
  };
  items.throw = async (error: unknown) => {
    await items.return();
    throw error;
  };
  return items;
}
