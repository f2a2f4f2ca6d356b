import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';

/** Waits for the next message of a server. Rejects if the server ends first. */
export async function nextMessage(server: ChildProcess, signal: AbortSignal): Promise<void> {
  const ended = once(server, 'exit', { signal }).then(() => Promise.reject(new Error('a server ended at its start')));
  await Promise.race([once(server, 'message', { signal }), ended]);
}
