/** `vi.waitFor` and `vi.waitUntil` give up after a second, and Vitest has no setting for that. Set up before each test file. */
import { vi } from 'vitest';
import { longestWaitMs } from './longest-wait.ts';

type WaitOptions = Parameters<typeof vi.waitFor>[1];

const withLimit = (options: WaitOptions): WaitOptions =>
  typeof options === 'number' ? options : { timeout: longestWaitMs, ...options };

// Test files share a process, and with it `vi`.
const wrapped = Symbol.for('kv.long-waits');
if (!(wrapped in vi)) {
  const { waitFor, waitUntil } = vi;
  vi.waitFor = (check, options) => waitFor(check, withLimit(options));
  vi.waitUntil = (check, options) => waitUntil(check, withLimit(options));
  Object.assign(vi, { [wrapped]: true });
}
