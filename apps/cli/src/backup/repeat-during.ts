import { setTimeout as pause } from 'node:timers/promises';

/** Calls `again` periodically until `work` has ended. Failures of `again` are ignored. */
export async function repeatDuring<Result>(
  work: () => Promise<Result>,
  again: () => Promise<unknown>,
  everyMs: number,
): Promise<Result> {
  const over = new AbortController();
  const repeat = async (): Promise<void> => {
    for (;;) {
      await pause(everyMs, undefined, { signal: over.signal }).catch(() => undefined);
      if (over.signal.aborted) return;
      await again().catch(() => undefined);
    }
  };
  const repeated = repeat();
  try {
    return await work();
  } finally {
    over.abort();
    await repeated;
  }
}
