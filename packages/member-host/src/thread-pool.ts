/**
 * Divides libuv's thread pool between disk reads and other work, above all syncs of the commit log. The pool's size is fixed before
 * this program runs, so the program that starts a node has to set `UV_THREADPOOL_SIZE`.
 */

const defaultThreads = 4;
const maxThreads = 1024;
const maxReservedThreads = 8;
/** Enough to keep an SSD busy: 32 reads, and the reserved threads. The command `kv` and `npm start` set it. */
export const advisedThreads = 40;

export interface ThreadPool {
  readonly threads: number;
  /** This many concurrent reads leave a thread free for every sync. */
  readonly readsInFlight: number;
}

export function threadPool(env: NodeJS.ProcessEnv = process.env): ThreadPool {
  const given = env['UV_THREADPOOL_SIZE'];
  // libuv parses the variable in the same way.
  const threads =
    given === undefined ? defaultThreads : Math.min(maxThreads, Math.max(1, Number.parseInt(given, 10) || 1));
  const reserved = Math.min(maxReservedThreads, Math.ceil(threads / 4));
  return { threads, readsInFlight: Math.max(1, threads - reserved) };
}
