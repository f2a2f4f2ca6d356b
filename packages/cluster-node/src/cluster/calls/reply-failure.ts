/** Reads the failure out of a reply, for traces. */
import type { Message } from '@kv/wire';

const failures: ReadonlySet<string> = new Set(['rejected', 'unknown', 'unavailable', 'repair-incomplete', 'timed-out']);

/** The failure that an answer reports, for the span of the request; `undefined`: it reports none. */
export function failureIn(answer: Message): string | undefined {
  if (answer.type === 'error') return answer.code;
  return 'outcome' in answer && failures.has(answer.outcome) ? answer.outcome : undefined;
}
