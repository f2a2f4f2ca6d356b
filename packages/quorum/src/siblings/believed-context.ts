/**
 * Validates a context from an untrusted client. A context lists the writes that the client has seen, and the new write
 * replaces them. A context that names writes which do not exist yet would therefore replace future writes.
 */
import { invalid } from '../base/arguments.ts';
import { SiblingError } from '../base/errors.ts';
import { checkContext, type Context, type SiblingSet } from './sibling-set.ts';

export interface Believer {
  /** The actor that validates: an owner of the key, which knows all dots that it issued. */
  readonly actor: string;
  /** True if this actor exists or has existed. */
  readonly isActor: (actor: string) => boolean;
  /** A rough upper bound on the counter that any actor can have reached, whatever the set contains; default 0. */
  readonly above?: number;
}

/**
 * How far a counter in a context may exceed the locally known counter of that actor. The margin is far more than the writes
 * that can be in flight, and far less than the range of counters.
 */
const maxAhead = 2 ** 22;

/**
 * Returns the context without unknown actors, and without writes that the validating actor never made.
 * @throws SiblingError INVALID_CONTEXT if it names writes of another actor that cannot have been made yet
 */
export function believedContext(
  context: Context,
  set: SiblingSet<unknown>,
  { actor: self, isActor, above = 0 }: Believer,
): Context {
  checkContext(set?.context);
  if (typeof context?.[Symbol.iterator] !== 'function')
    throw invalid('INVALID_ARGUMENT', 'a context must be a Map', context);
  const believed = new Map<string, number>();
  for (const [actor, counter] of context) {
    const known = set.context.get(actor) ?? 0;
    if (actor === self) {
      checkCounter(counter, Number.MAX_SAFE_INTEGER);
      if (known > 0) believed.set(actor, Math.min(counter, known));
    } else if (known > 0 || isActor(actor)) {
      checkCounter(counter, Math.max(known, above) + maxAhead);
      believed.set(actor, counter);
    }
  }
  return believed;
}

function checkCounter(counter: number, max: number): void {
  if (Number.isSafeInteger(counter) && counter <= max) return;
  const message = `the context names write ${counter}, but the highest possible one is ${max}`;
  throw new SiblingError('INVALID_CONTEXT', message);
}
