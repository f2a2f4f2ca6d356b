/**
 * The model of a store: a map of strings. Each step creates a new state, so earlier states stay available. Each byte is the
 * character with the same code, so strings sort as their bytes do.
 */

import type { Entry, KeyedEntry } from '../core/index.ts';
import type { IteratorOptions } from '../core/read/storage-iterator.ts';

export interface ModelEntry {
  readonly meta: string;
  /** The value, or `undefined` for a tombstone, which still has a meta. */
  readonly value: string | undefined;
  /** 0 means no deadline. */
  readonly deadline: number;
}

export type ModelState = ReadonlyMap<string, ModelEntry>;

export type ModelWrite =
  | {
      readonly type: 'put';
      readonly key: string;
      readonly value: string;
      readonly meta: string;
      readonly deadline: number;
    }
  | { readonly type: 'delete'; readonly key: string }
  | { readonly type: 'delete-range'; readonly from: string; readonly to: string | undefined };

export const raw = (text: string): Uint8Array => Uint8Array.from(text, (character) => character.charCodeAt(0));
export const unraw = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

export function written(state: ModelState, writes: readonly ModelWrite[]): ModelState {
  const after = new Map(state);
  for (const write of writes) {
    if (write.type === 'put') {
      const { key, meta, value, deadline } = write;
      after.set(key, { meta, value, deadline });
    } else if (write.type === 'delete') after.delete(write.key);
    else for (const key of after.keys()) if (isWithin(key, write.from, write.to)) after.delete(key);
  }
  return after;
}

function isWithin(key: string, from: string, to: string | undefined): boolean {
  return key >= from && (to === undefined || key < to);
}

/** Returns the entry of a key at the time `now`, or `undefined` if the key has neither a value nor a tombstone. */
export function entryAt(state: ModelState, key: string, now: number): ModelEntry | undefined {
  const entry = state.get(key);
  if (entry === undefined) return undefined;
  const value = entry.deadline !== 0 && entry.deadline <= now ? undefined : entry.value;
  return value === undefined && entry.meta === '' ? undefined : { ...entry, value };
}

/** Returns the entries that an iterator with these options yields, in order. Ignores `limit`. */
export function iterated(state: ModelState, options: IteratorOptions, now: number): [string, ModelEntry][] {
  const found: [string, ModelEntry][] = [];
  for (const key of [...state.keys()].sort()) {
    const entry = entryAt(state, key, now);
    if (entry === undefined || (entry.value === undefined && options.tombstones !== true)) continue;
    if (isWanted(key, options)) found.push([key, options.values === false ? withoutValue(entry) : entry]);
  }
  return options.reverse === true ? found.reverse() : found;
}

function withoutValue(entry: ModelEntry): ModelEntry {
  return { ...entry, value: entry.value === undefined ? undefined : '' };
}

function isWanted(key: string, { gt, gte, lt, lte, prefix }: IteratorOptions): boolean {
  if (prefix !== undefined && !key.startsWith(unraw(prefix))) return false;
  if (gt !== undefined ? key <= unraw(gt) : gte !== undefined && key < unraw(gte)) return false;
  return lt !== undefined ? key < unraw(lt) : lte === undefined || key <= unraw(lte);
}

export function fromEntry({ meta, value, deadline }: Entry): ModelEntry {
  return { meta: unraw(meta), value: value === undefined ? undefined : unraw(value), deadline };
}

export function fromKeyed(entry: KeyedEntry): [string, ModelEntry] {
  return [unraw(entry.key), fromEntry(entry)];
}
