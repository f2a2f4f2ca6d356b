/** A value itself if it is in memory, else a promise of it: `await` takes either. */
export type MaybePromise<T> = T | Promise<T>;

/** Calls `next` with the value: within the call, unless it is a promise. */
export function andThen<T, Next>(value: MaybePromise<T>, next: (value: T) => MaybePromise<Next>): MaybePromise<Next> {
  return value instanceof Promise ? value.then(next) : next(value);
}
