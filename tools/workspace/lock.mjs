/**
 * Lets commands that run side by side in one clone take turns. A lock is a folder, whose creation is atomic. Its holder renews it
 * each second, so others can take over the lock of a killed process.
 */
import { mkdirSync, rmSync, statSync, utimesSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

const abandonedMs = 10_000;

/**
 * @param {string} path of the lock
 * @param {() => Promise<void>} work
 * @returns {Promise<void>}
 */
export async function withLock(path, work) {
  mkdirSync(dirname(path), { recursive: true });
  while (!tryToTake(path)) {
    // A lock that was released in between is free, and not abandoned.
    const renewedAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - renewedAt > abandonedMs) rmSync(path, { recursive: true, force: true });
    else await delay(200);
  }
  // A process that was suspended may find its lock gone.
  const renewal = setInterval(() => tryToTake(path) || utimesSync(path, new Date(), new Date()), 1_000);
  renewal.unref();
  try {
    await work();
  } finally {
    clearInterval(renewal);
    rmSync(path, { recursive: true, force: true });
  }
}

/** @param {string} path */
function tryToTake(path) {
  try {
    mkdirSync(path);
    return true;
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'EEXIST') throw error;
    return false;
  }
}
