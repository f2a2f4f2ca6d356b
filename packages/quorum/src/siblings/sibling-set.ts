/**
 * The state of a key that allows concurrent writes: its siblings, each with the dot of its write, and a context that
 * lists all writes reflected in the set. A write carries the context that its client read. It replaces the siblings
 * that this context covers and keeps all others, so concurrent writers never lose an update silently (dotted version
 * vector sets: Preguiça et al. 2010, Almeida et al. 2014).
 *
 * Sets are immutable. Merging is commutative, associative and idempotent.
 */
import { checkAtLeast, invalid } from '../base/arguments.ts';
import { SiblingError } from '../base/errors.ts';
import { checkVersion, compareVersions, sameVersion, type Version } from '../versions/version.ts';

/** Identifies one write for ever. An actor's later writes have higher counters; there may be gaps. */
export interface Dot {
  readonly actor: string;
  /** The counter starts at 1. */
  readonly counter: number;
}

/** A version vector: the highest known counter of each actor. It covers all earlier writes of that actor too. */
export type Context = ReadonlyMap<string, number>;

export interface RememberedWrite {
  /** The id of the write, which stays the same when the write is retried. */
  readonly id: Version;
  readonly dot: Dot;
}

export interface Sibling<Value> extends RememberedWrite {
  readonly value: Value;
}

export interface SiblingSet<Value> {
  readonly context: Context;
  /** Sorted by id, so that equal sets look equal. Empty if the key is deleted or was never written. */
  readonly siblings: readonly Sibling<Value>[];
  /** The writes with the highest ids, including replaced writes, with their dots. The list serves to recognise a retried write. */
  readonly writes: readonly RememberedWrite[];
}

export interface SiblingWrite<Value> {
  /** The owner of the key that issues the dot. The owner must not issue two dots concurrently. */
  readonly actor: string;
  readonly id: Version;
  /** The context that the writer had read. If it is empty, the write replaces nothing. */
  readonly context: Context;
  /** If `undefined`, the write deletes the siblings that the context covers. */
  readonly value: Value | undefined;
  /**
   * The dot's counter is above this; default 0. An actor that may lose a set (through a purge or a damaged disk) passes
   * a number that none of its earlier counters has reached, for example its clock. If it issued a dot twice, replicas
   * that know the first would drop the second write.
   */
  readonly above?: number;
}

export interface SiblingLimits {
  /**
   * A put that would leave more siblings than this is refused; default 32. Each of N actors enforces it separately, so
   * merging can produce at most N times as many.
   */
  readonly siblings?: number;
  /** How many writes are remembered to recognise retries; default 32. */
  readonly writes?: number;
}

const maxSiblings = 32;
const maxWrites = 32;

export const noSiblings: SiblingSet<never> = { context: new Map(), siblings: [], writes: [] };

/**
 * Returns the set with one more write, or the same set if it already has that write.
 * @throws SiblingError TOO_MANY_SIBLINGS if the context covers too little, because the writers of this key do not read
 *   before they write. WRITE_TOO_OLD if the write is older than all remembered ones, so that it may have been applied
 *   before
 */
export function writeSibling<Value>(
  set: SiblingSet<Value>,
  { actor, id, context, value, above = 0 }: SiblingWrite<Value>,
  limits: SiblingLimits = {},
): SiblingSet<Value> {
  checkContext(set?.context);
  checkContext(context);
  checkVersion(id);
  checkAtLeast('above', above, 0);
  if (actor === undefined) throw invalid('INVALID_ARGUMENT', 'actor must name the owner that makes the write', actor);
  if (set.writes.some((write) => sameVersion(write.id, id))) return set;
  const [oldest] = set.writes;
  const remembered = limits.writes ?? maxWrites;
  if (oldest !== undefined && set.writes.length >= remembered && compareVersions(id, oldest.id) < 0) {
    throw new SiblingError(
      'WRITE_TOO_OLD',
      `the write is older than the last ${remembered} writes of the key, so it may have been made already`,
    );
  }
  const dot = { actor, counter: Math.max(set.context.get(actor) ?? 0, above) + 1 };
  const kept = set.siblings.filter((sibling) => !covers(context, sibling.dot));
  const siblings = value === undefined ? kept : [...kept, { dot, id, value }];
  const max = limits.siblings ?? maxSiblings;
  if (value !== undefined && siblings.length > max) {
    const message = `a key must have at most ${max} siblings, but this write would be number ${siblings.length}: read the key, merge its values, write the result`;
    throw new SiblingError('TOO_MANY_SIBLINGS', message);
  }
  return {
    context: joined(joined(set.context, context), new Map([[actor, dot.counter]])),
    siblings: siblings.sort(compareWrites),
    writes: highestWrites([...set.writes, { id, dot }], remembered),
  };
}

/** Merges two sets. A sibling of one set is kept unless the other set has seen its write and no longer contains it. */
export function mergeSiblings<Value>(
  a: SiblingSet<Value>,
  b: SiblingSet<Value>,
  limits: SiblingLimits = {},
): SiblingSet<Value> {
  checkContext(a?.context);
  checkContext(b?.context);
  const both = a.siblings.filter((sibling) => b.siblings.some((other) => sameDot(other.dot, sibling.dot)));
  const onlyA = a.siblings.filter((sibling) => !covers(b.context, sibling.dot));
  const onlyB = b.siblings.filter((sibling) => !covers(a.context, sibling.dot));
  const unknown = b.writes.filter((write) => !a.writes.some((known) => sameDot(known.dot, write.dot)));
  return {
    context: joined(a.context, b.context),
    siblings: [...both, ...onlyA, ...onlyB].sort(compareWrites),
    writes: highestWrites([...a.writes, ...unknown], limits.writes ?? maxWrites),
  };
}

/** The siblings that a reader sees. A write that was tried at two owners has two dots, but appears once. */
export function visibleSiblings<Value>({ siblings }: SiblingSet<Value>): readonly Sibling<Value>[] {
  return siblings.filter((sibling, i) => i === 0 || !sameVersion(sibling.id, (siblings[i - 1] as Sibling<Value>).id));
}

/** True if `b` covers every write in `a`. */
export function isWithin(a: Context, b: Context): boolean {
  checkContext(a);
  checkContext(b);
  for (const [actor, counter] of a) if ((b.get(actor) ?? 0) < counter) return false;
  return true;
}

/** Rejects a context that is not a Map. That happens easily, because JSON turns a Map into an empty object. */
export function checkContext(context: Context): void {
  if (typeof context?.get !== 'function') throw invalid('INVALID_ARGUMENT', 'a context must be a Map', context);
  for (const counter of context.values()) checkAtLeast('a counter of a context', counter, 0);
}

function covers(context: Context, { actor, counter }: Dot): boolean {
  return (context.get(actor) ?? 0) >= counter;
}

function joined(a: Context, b: Context): Context {
  const all = new Map(a);
  for (const [actor, counter] of b) all.set(actor, Math.max(all.get(actor) ?? 0, counter));
  return all;
}

/** Keeps the `max` highest writes. The result must depend only on the union of the writes, or merging would not be associative. */
function highestWrites(writes: RememberedWrite[], max: number): RememberedWrite[] {
  return writes.sort(compareWrites).slice(Math.max(0, writes.length - max));
}

function compareWrites(a: RememberedWrite, b: RememberedWrite): number {
  return compareVersions(a.id, b.id) || compareDots(a.dot, b.dot);
}

function compareDots(a: Dot, b: Dot): number {
  return a.counter - b.counter || (a.actor < b.actor ? -1 : a.actor > b.actor ? 1 : 0);
}

function sameDot(a: Dot, b: Dot): boolean {
  return compareDots(a, b) === 0;
}
