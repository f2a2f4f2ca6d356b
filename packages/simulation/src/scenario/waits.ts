/** Lets virtual time pass until something has happened. If the limit comes first, the run ends with a violation. */
import type { World } from '../world/world.ts';

export async function runUntil(world: World, otherwise: string, limitMs: number, done: () => boolean): Promise<void> {
  await world.run(limitMs, done);
  if (!done()) throw new Error(`${otherwise} within ${limitMs / 1000} virtual seconds`);
}

export async function awaitWithin<Result>(
  world: World,
  otherwise: string,
  limitMs: number,
  promise: Promise<Result>,
): Promise<Result> {
  let isSettled = false;
  const settle = (): void => void (isSettled = true);
  promise.then(settle, settle);
  await runUntil(world, otherwise, limitMs, () => isSettled);
  return promise;
}
