/**
 * The increments of an atomic change. The nodes compute their sums, and name only the keys that fail. So the client
 * reads a key to learn the cause of a failure, or to show the sum to a schema first.
 */
import { holds } from '../values/conditions.ts';
import { KvError } from '../values/errors.ts';
import { type AtomicResult, conflictError, maxNamedKeys, type NamedPart, possibleCauses } from './atomic.ts';
import { needsNoCheck, type SumChecks, sumOf } from './increment.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { Addition } from './write-request.ts';

type AddingPart = NamedPart & { readonly to: Addition };

const adds = (part: NamedPart): part is AddingPart => part.to?.type === 'add';

/** @throws KvError CONFLICT, SCHEMA, and as {@link KeyspaceCall.changeAtomically} */
export async function changeWithSums(
  call: KeyspaceCall,
  parts: readonly NamedPart[],
  values: SumChecks,
): Promise<AtomicResult> {
  try {
    if (!values.hasSchema || !parts.some(adds) || call.rules.mode !== 'strong')
      return await call.changeAtomically(parts);
    const unchecked: AddingPart[] = [];
    for (const part of parts.filter(adds)) if (!(await needsNoCheck(part.to, values))) unchecked.push(part);
    if (unchecked.length === 0) return await call.changeAtomically(parts);
    return await call.inOrder({}, () => changeChecked(call, parts, unchecked, values));
  } catch (error) {
    throw await explained(call, parts, error);
  }
}

/**
 * Validates each sum with the schema, and sends it as both `min` and `max`. So the change fails, and is retried, if another writer has
 * changed the number since the read.
 */
async function changeChecked(
  call: KeyspaceCall,
  parts: readonly NamedPart[],
  unchecked: readonly AddingPart[],
  values: SumChecks,
): Promise<AtomicResult> {
  for (let conflicts = 0; ; conflicts += 1) {
    const sums = await sumsNow(call, unchecked);
    const refused = unchecked.filter((part) => typeof sums.get(part) === 'string');
    if (refused.length > 0) throw conflictError(refused, undefined);
    for (const sum of sums.values()) await values.encode(sum);
    const bounded = parts.map((part) => {
      const sum = sums.get(part) as number | undefined;
      return adds(part) && sum !== undefined ? { ...part, to: { ...part.to, min: sum, max: sum } } : part;
    });
    try {
      return await call.changeAtomically(bounded);
    } catch (error) {
      const failed = failedIn(error, parts);
      if (failed.length === 0) throw error;
      const others = failed.filter((part) => !sums.has(part));
      if (others.length > 0) throw conflictError(others, (error as KvError).receipt);
    }
    if (await call.pause(conflicts)) continue;
    throw new KvError('TIMEOUT', 'other clients kept changing a counter until the deadline');
  }
}

/** Reads the keys, and returns for each key the sum that its addition would give, or the reason why the addition would fail. */
async function sumsNow(call: KeyspaceCall, parts: readonly AddingPart[]): Promise<Map<NamedPart, number | string>> {
  const sumNow = async (part: AddingPart): Promise<[NamedPart, number | string]> => {
    const answer = await call.read(part.key, {});
    const current = answer.found ? answer : undefined;
    const { condition, to } = part;
    return [
      part,
      holds(condition, current?.version) ? sumOf(current, to) : possibleCauses({ condition, to: undefined }),
    ];
  };
  return new Map(await Promise.all(parts.map(sumNow)));
}

/** Reads the keys whose increments failed, and adds the causes to the conflict's message if the current values still show them. */
async function explained(call: KeyspaceCall, parts: readonly NamedPart[], error: unknown): Promise<unknown> {
  const failed = failedIn(error, parts);
  const named = failed.slice(0, maxNamedKeys).filter(adds);
  const sums = named.length === 0 ? undefined : await sumsNow(call, named).catch(() => undefined);
  if (sums === undefined) return error;
  return conflictError(failed, (error as KvError).receipt, (part) => {
    const cause = sums.get(part);
    return typeof cause === 'string' ? cause : possibleCauses(part);
  });
}

function failedIn(error: unknown, parts: readonly NamedPart[]): NamedPart[] {
  const keys = error instanceof KvError && error.code === 'CONFLICT' ? error.keys : undefined;
  return parts.filter(({ given }) => keys?.includes(given));
}
