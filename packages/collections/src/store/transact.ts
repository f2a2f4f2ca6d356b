/** Runs a transaction's function until its attempt commits. */
import { CollectionError } from '../base/errors.ts';
import { waitFor } from '../base/ports.ts';
import { subjectOf } from '../format/keys.ts';
import { Attempt } from './attempt.ts';
import type { Store } from './store.ts';

type Work<Result> = (attempt: Attempt) => Result | Promise<Result>;
type Outcome<Result> = { readonly result: Result } | { readonly conflict: string };

const maxPauseMs = 200;
/** A short `timeoutMs` means few retries. It must not leave the outcome of a commit unknown. */
const minCallMs = 5000;
const maxCallMs = 2 ** 31 - 1;

/**
 * After a conflict, the transactions of this program take turns at the key, so a thousand of them need about two
 * thousand attempts. Random pauses separate those of different programs.
 * @param givenMs the caller's own timeout. It also bounds the wait for an overloaded cluster
 * @throws CollectionError CONTENDED, and what the work or the commit throws
 */
export async function transact<Result>(store: Store, work: Work<Result>, givenMs?: number): Promise<Result> {
  const timeoutMs = givenMs ?? store.timeoutMs;
  // The client lets a call wait for half of its timeout.
  const callMs = givenMs && Math.min(maxCallMs, Math.max(minCallMs, 2 * givenMs));
  const { ports, turns } = store;
  const conflicts = new Set<string>();
  const first = await attemptOnce(store, work, conflicts, callMs);
  if ('result' in first) return first.result;

  const deadline = ports.clock.monotonicMs() + timeoutMs;
  const leftMs = (): number => deadline - ports.clock.monotonicMs();
  let key = first.conflict;
  const retry = async (before: Promise<unknown> | undefined): Promise<Result> => {
    if (before !== undefined) await waitFor(ports, before, leftMs());
    for (let pauseMs = 4; leftMs() > 0; pauseMs = Math.min(2 * pauseMs, maxPauseMs)) {
      const outcome = await attemptOnce(store, work, conflicts.add(key), callMs);
      if ('result' in outcome) return outcome.result;
      key = outcome.conflict;
      await new Promise<void>((resume) => void ports.timers.set(ports.random.next() * pauseMs, resume));
    }
    throw new CollectionError('CONTENDED', `other transactions kept changing ${subjectOf(key)} for ${timeoutMs} ms`);
  };
  const retrying = retry(turns.get(first.conflict));
  const turn = Promise.allSettled([retrying]);
  turns.set(first.conflict, turn);
  try {
    return await retrying;
  } finally {
    if (turns.get(first.conflict) === turn) turns.delete(first.conflict);
  }
}

async function attemptOnce<Result>(
  store: Store,
  work: Work<Result>,
  conflicts: ReadonlySet<string>,
  callMs: number | undefined,
): Promise<Outcome<Result>> {
  const attempt = new Attempt(store, conflicts, callMs);
  let result: Result;
  try {
    result = await work(attempt);
    await attempt.end();
  } catch (error) {
    await attempt.end().catch(() => undefined);
    // The function may have thrown only because it saw values of different moments.
    const conflict = await attempt.checkReads();
    if (conflict === undefined) throw error;
    return { conflict };
  }
  const conflict = await attempt.commit();
  return conflict === undefined ? { result } : { conflict };
}
