/** The entry point of a {@link LogThread}: writes and syncs one request after the other, until it is terminated. */

import { fdatasyncSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import type { LogMemory, LogMessage } from './log-messages.ts';
import { errnoOf } from './system/file-errors.ts';
import { writeFully } from './system/small-write.ts';

const { requests, successes, request, bytes } = workerData as LogMemory;

function serve(): void {
  const [descriptor = -1, position = 0, length = 0] = request;
  let step: 'write' | 'sync' = 'write';
  try {
    writeFully(descriptor, bytes, length, position);
    step = 'sync';
    fdatasyncSync(descriptor);
    Atomics.add(successes, 0, 1);
    Atomics.notify(successes, 0);
  } catch (error) {
    parentPort?.postMessage({ failed: step, code: errnoOf(error) } satisfies LogMessage);
  }
}

parentPort?.postMessage(null);
for (let served = 0; ; served = (served + 1) | 0) {
  // The notification of the previous request may come late, and wake this wait too.
  while (Atomics.wait(requests, 0, served) === 'ok');
  serve();
}
