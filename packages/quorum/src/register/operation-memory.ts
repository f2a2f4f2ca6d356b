/**
 * The latest operations that changed a register, stored in its value. An operation that is retried, by its proposer or by a client through
 * another proposer, finds its id there and is not applied twice. Ids are versions, so it suffices to keep the highest stamp of the evicted
 * operations: an operation with a higher stamp that is not listed was certainly not applied, and one with a lower stamp may have been.
 */
import { compareStamps, type Stamp } from '../versions/stamp.ts';
import { checkVersion, sameVersion, type Version } from '../versions/version.ts';

export interface OperationMemory<Result> {
  /** The remembered operations, with the newest last. */
  readonly recent: readonly { readonly id: Version; readonly result: Result }[];
  /** The highest stamp among the forgotten operations. */
  readonly forgotten: Stamp | undefined;
}

export const noOperations: OperationMemory<never> = { recent: [], forgotten: undefined };

/** {@link rememberLast} keeps `few` operations, or up to `many` if they are from the last `crowdedMs`. */
export interface MemoryLimits {
  readonly few: number;
  readonly many: number;
  readonly crowdedMs: number;
}

/**
 * The id of a marker entry, which no real operation has. If the marker is the first entry, the memory guarantees that it has
 * dropped no client's latest operation before that client's earlier ones. {@link remember} does not guarantee this, so it drops
 * the marker first.
 */
const marker: Version = { ms: 0, counter: 0, actor: '0'.repeat(32) };
const isByClient = ({ recent: [first] }: OperationMemory<unknown>): boolean => first?.id.ms === marker.ms;

/** `new`: the operation was never applied. `forgotten`: the register no longer knows whether it was. */
export type Recollection<Result> =
  { readonly kind: 'done'; readonly result: Result } | { readonly kind: 'new' | 'forgotten' };

export function recall<Result>(memory: OperationMemory<Result>, id: Version): Recollection<Result> {
  checkVersion(id);
  const known = memory.recent.find((operation) => sameVersion(operation.id, id));
  if (known !== undefined) return { kind: 'done', result: known.result };
  if (memory.forgotten === undefined || compareStamps(id, memory.forgotten) > 0) return { kind: 'new' };
  // The memory keeps each client's latest operation longest, so an id above all remembered ids of that client was never applied.
  const its = isByClient(memory) ? memory.recent.slice(1).filter(({ id: { actor } }) => actor === id.actor) : [];
  const isNew = its.length > 0 && its.every((operation) => compareStamps(operation.id, id) < 0);
  return { kind: isNew ? 'new' : 'forgotten' };
}

/**
 * Like `remember`, but first drops operations whose client has a later operation in the memory. So `recall` can tell that the
 * next operation of a remembered client is new, however many operations of other clients came in between.
 */
export function rememberLast<Result>(
  memory: OperationMemory<Result>,
  id: Version,
  result: Result,
  { few, many, crowdedMs }: MemoryLimits,
): OperationMemory<Result> {
  let byClient = isByClient(memory);
  let { forgotten } = memory;
  const kept = [...(byClient ? memory.recent.slice(1) : memory.recent), { id, result }];
  if (kept.length <= few) return { recent: byClient ? [...memory.recent, { id, result }] : kept, forgotten };
  kept.sort((a, b) => compareStamps(a.id, b.id));
  const isCrowded = (): boolean => kept.length < many && (kept[0]?.id.ms ?? 0) > id.ms - crowdedMs;
  while (kept.length > few && !isCrowded()) {
    const [lowest] = kept;
    // If all forgotten operations are below the kept ones, each client's highest operation is among the kept ones.
    byClient ||= lowest === undefined || forgotten === undefined || compareStamps(lowest.id, forgotten) > 0;
    const hasMore = ({ id: { actor } }: (typeof kept)[number], index: number): boolean =>
      kept.some((later, at) => at > index && later.id.actor === actor);
    const [dropped] = kept.splice(byClient ? Math.max(0, kept.findIndex(hasMore)) : 0, 1);
    if (dropped !== undefined) forgotten = higherStamp(forgotten, dropped.id);
  }
  return { recent: byClient ? [{ id: marker, result }, ...kept] : kept, forgotten };
}

/** Adds an operation that `recall` reported as `new`, and keeps at most `max` operations. */
export function remember<Result>(
  memory: OperationMemory<Result>,
  id: Version,
  result: Result,
  max: number,
): OperationMemory<Result> {
  const all = [...memory.recent, { id, result }];
  const dropped = all.slice(0, Math.max(0, all.length - max));
  const forgotten = dropped.reduce((highest, operation) => higherStamp(highest, operation.id), memory.forgotten);
  return { recent: all.slice(dropped.length), forgotten };
}

function higherStamp(a: Stamp | undefined, { ms, counter }: Stamp): Stamp {
  return a === undefined || compareStamps(a, { ms, counter }) < 0 ? { ms, counter } : a;
}
