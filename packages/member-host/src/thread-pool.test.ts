import { expect, it } from 'vitest';
import { advisedThreads, threadPool } from './thread-pool.ts';

it.each([
  [undefined, 4, 3],
  [String(advisedThreads), 40, 32],
  ['128', 128, 120],
  ['5000', 1024, 1016],
  ['many', 1, 1],
])('UV_THREADPOOL_SIZE=%s gives %i threads, of which %i may read', (size, threads, readsInFlight) => {
  expect(threadPool({ UV_THREADPOOL_SIZE: size })).toEqual({ threads, readsInFlight });
});
