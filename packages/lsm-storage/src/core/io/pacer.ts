/**
 * A rate limiter that pauses work when it gets ahead of its bytes per second. The time of the work itself counts, so
 * the work runs at its rate, not below it.
 */

import type { StorageClock } from '../ports/clock.ts';
import type { StorageFile } from '../ports/file-system.ts';

/** Call it with the bytes processed since the last call. It resolves when the work may continue. */
export type Pace = (bytes: number) => Promise<void>;

/** Pauses shorter than this are deferred until they add up to it. */
const MIN_PAUSE_MS = 10;

/** Work that ran below its rate may catch up by at most this many milliseconds, so that a slow period is not followed by a burst. */
const MAX_CREDIT_MS = 100;

/** `rate` is in bytes per second, or 0 for no limit. A jump of the clock costs or gains at most one pause. */
export function pacer(rate: number | (() => number), clock: StorageClock): Pace {
  let owedMs = 0;
  let last = clock.now();
  return async (bytes) => {
    const bytesPerSecond = typeof rate === 'number' ? rate : rate();
    const now = clock.now();
    const workedMs = Math.max(0, now - last);
    last = now;
    if (bytesPerSecond === 0) return;
    owedMs = Math.max(-MAX_CREDIT_MS, owedMs + (bytes * 1000) / bytesPerSecond - workedMs);
    if (owedMs < MIN_PAUSE_MS) return;
    const pausedMs = owedMs;
    await clock.pause(pausedMs);
    const woken = clock.now();
    owedMs -= Math.max(pausedMs, woken - last);
    last = woken;
  };
}

/** Wraps a file so that its asynchronous reads are rate-limited. */
export function pacedReads(file: StorageFile, pace: Pace): StorageFile {
  return {
    path: file.path,
    size: () => file.size(),
    read: async (position, length, memory) => {
      const bytes = await file.read(position, length, memory);
      await pace(bytes.length);
      return bytes;
    },
    readSync: (position, length, memory) => file.readSync(position, length, memory),
    write: (position, chunks) => file.write(position, chunks),
    truncate: (size) => file.truncate(size),
    sync: () => file.sync(),
    close: () => file.close(),
  };
}
