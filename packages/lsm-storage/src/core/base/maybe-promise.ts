/** The value itself if it is in memory, otherwise a promise of it. `await` accepts both. */
export type MaybePromise<T> = T | Promise<T>;

/** Calls `next` with the value, synchronously unless the value is a promise. */
export function andThen<T, Next>(value: MaybePromise<T>, next: (value: T) => MaybePromise<Next>): MaybePromise<Next> {
  return value instanceof Promise ? value.then(next) : next(value);
}
