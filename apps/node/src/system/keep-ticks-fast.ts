/**
 * Keeps `process.nextTick` fast. Streams call it six times for each HTTP request.
 *
 * Node.js makes an object for each tick. If a full garbage collection finds none alive, V8 forgets their shape, and from then on builds
 * each of them on its slow path. One tick that stays alive prevents this.
 */
import { executionAsyncResource } from 'node:async_hooks';

const kept: object[] = [];

/** Must be called before the process allocates much, because V8 may forget the shape of ticks at the first full garbage collection. */
export function keepTicksFast(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(() => {
      kept.push(executionAsyncResource());
      resolve();
    });
  });
}
