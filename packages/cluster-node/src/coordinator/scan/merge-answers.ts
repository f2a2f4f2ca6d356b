/**
 * Makes one answer of what several owners say of the same stretch of keys: of each key the newest record, tombstones
 * included. Behind the last key of an answer that was cut short nobody knows what its owner holds, so nothing behind the
 * smallest of those keys is told: each key comes with the answers of all.
 */
import { compareKeys } from '@kv/anti-entropy';
import { acceptedKindIn, compareMetas, type ReplicaScanReply, type ScannedEntry } from '@kv/wire';
import { digestBytes } from '../../replica/scan/omitted-keys.ts';
import { earliest } from '../../replica/scan/scan-range.ts';

export interface MergedEntry extends ScannedEntry {
  /** Not all owners that answered hold this record. */
  readonly contested?: true;
  /** Not all of them told the key. */
  readonly untold?: true;
}

export interface MergedAnswers {
  /** In byte order. With its value where whoever holds the newest record sent it. */
  readonly entries: readonly MergedEntry[];
  /** Up to which key, included, all is told; `undefined`: to the end; or, if owners `differ`, nothing. */
  readonly through: Uint8Array | undefined;
  /** Whether owners may have left out different deletions behind that key. */
  readonly differ?: boolean;
  /** The next key, if it is known. An owner that did not send this key may have a deletion of it. */
  readonly doubtful?: Uint8Array | undefined;
}

type Answer = Pick<ReplicaScanReply, 'entries' | 'truncated' | 'leftOut'>;
/** Compares two metas of a key: positive if the first one belongs to the newer record, zero if both belong to the same record. */
type Compare = typeof compareMetas;

/** @param isDead tells which records owners may have left out. If it is given, the result ends before the first doubtful key */
export function mergeAnswers(
  answers: readonly Answer[],
  compare: Compare,
  isDead?: (meta: Uint8Array) => boolean,
): MergedAnswers {
  const ends = answers.map(({ entries, truncated }) => (truncated ? entries.at(-1)?.key : undefined));
  const through = ends.reduce(earliest, undefined);
  const merged = answers
    .map(({ entries }): readonly MergedEntry[] => entries)
    .reduce((left, right) => mergeTwo(left, right, compare));
  const entries = through === undefined ? merged : merged.filter(({ key }) => compareKeys(key, through) <= 0);
  const index = isDead ? entries.findIndex(({ untold, meta }) => untold && !isDead(meta)) : -1;
  if (index < 0) return { entries, through };
  const told = entries.slice(0, index);
  return { entries: told, through: told.at(-1)?.key, differ: true, doubtful: entries[index]?.key };
}

/**
 * As {@link mergeAnswers}, for owners of a strong keyspace that left out deletions. The result has no deletions. It ends where the owners
 * first differ, in the keys that they sent or in the deletions that they left out: behind this place one of them may have a deletion that
 * was never agreed on.
 */
export function mergeAgreed(answers: readonly Answer[], compare: Compare): MergedAnswers {
  const shortest = Math.min(...answers.map(({ entries }) => entries.length));
  let told = 0;
  while (told < shortest && isToldByAll(answers, told)) told += 1;
  const ended = answers.filter(({ entries }) => entries.length === told);
  // Behind the last key of an answer that was cut short there is nothing to compare yet.
  const isCut = ended.some(({ truncated }) => truncated);
  const isWhole = !isCut && ended.length === answers.length && isSameGap(answers, told);
  const agreed = answers.map(({ entries }) => ({ entries: entries.slice(0, told), truncated: !isWhole }));
  const { entries, through } = mergeAnswers(agreed, compare);
  const isLeft = ({ meta, contested }: MergedEntry): boolean => contested === true || acceptedKindIn(meta) === 'value';
  return { entries: entries.filter(isLeft), through, differ: !isCut && !isWhole };
}

function isToldByAll(answers: readonly Answer[], index: number): boolean {
  const [first, ...others] = answers.map(({ entries }) => entries[index]?.key as Uint8Array);
  return others.every((key) => compareKeys(key, first as Uint8Array) === 0) && isSameGap(answers, index);
}

/** Whether all owners left out the same deletions before the entry with this index, or before the end. */
function isSameGap([first, ...others]: readonly Answer[], index: number): boolean {
  for (let at = index * digestBytes; at < (index + 1) * digestBytes; at += 1) {
    const byte = first?.leftOut?.[at] ?? 0;
    if (others.some(({ leftOut }) => (leftOut?.[at] ?? 0) !== byte)) return false;
  }
  return true;
}

/** Sets are merged: only where all of them are dead is the key deleted. So the newest that is not counts before all that are. */
export function compareSets(a: Uint8Array, b: Uint8Array, isDead: (meta: Uint8Array) => boolean): number {
  const order = compareMetas(a, b);
  return order === 0 ? 0 : Number(isDead(b)) - Number(isDead(a)) || order;
}

/** Both ascending by key, as is the result. */
function mergeTwo(left: readonly MergedEntry[], right: readonly MergedEntry[], compare: Compare): MergedEntry[] {
  const merged: MergedEntry[] = [];
  let [l, r] = [0, 0];
  for (;;) {
    const [a, b] = [left[l], right[r]];
    if (a === undefined || b === undefined) break;
    const order = compareKeys(a.key, b.key);
    merged.push(order < 0 ? untold(a) : order > 0 ? untold(b) : newer(a, b, compare(a.meta, b.meta)));
    if (order <= 0) l += 1;
    if (order >= 0) r += 1;
  }
  return merged.concat([...left.slice(l), ...right.slice(r)].map(untold));
}

/** Of equal records the one that came with its value. */
function newer(a: MergedEntry, b: MergedEntry, order: number): MergedEntry {
  const entry = order > 0 || (order === 0 && a.value !== undefined) ? a : b;
  if (a.untold || b.untold) return untold(entry);
  return entry.contested || (order === 0 && !a.contested) ? entry : { ...entry, contested: true };
}

function untold(entry: MergedEntry): MergedEntry {
  return entry.untold ? entry : { ...entry, contested: true, untold: true };
}
