/** The keys under which the values of Keyv are stored, and those under which earlier releases stored them. */
import type { Found, KeyLocation } from '../adapter-keys.ts';
import { hasExactKey, isMarked } from '../adapter-marks.ts';

/** The key prefix of the marker entries (notes) that make the store ignore values which release 0.2.0 stored without a namespace. */
export const notePrefix = 'kv-cleared/';

/** Returns the location of a key for Keyv 6 with a namespace. Release 0.2.0 stored such keys with two colons. */
export function locationIn6(prefix: string, key: string): KeyLocation {
  return { key: prefix + key, isExact: true, former: { key: `${prefix}:${key}`, mayBeOwn: mayBeUnmarkedKeyv } };
}

/**
 * For a key that Keyv passes without a namespace. Release 0.2.0 stored it as it is, among the keys of the application.
 * @param isCleared returns true if `clear()` has hidden all such values
 */
export function bareLocation(prefix: string, key: string, isCleared: () => Promise<boolean>): KeyLocation {
  const mayBeOwn = async (entry: Found): Promise<boolean> => mayBeUnmarkedKeyv(entry) && !(await isCleared());
  // Never claim a key that contains `:`, because it may belong to another namespace and must not be deleted.
  const isOwn = (entry: Found): boolean => !key.includes(':') && isOfDefaultSerializer(entry);
  return { key: prefix + key, isExact: true, former: { key, mayBeOwn, isOwn, note: notePrefix + prefix + key } };
}

/**
 * For a key such as `user:1` in the namespace `user`, from Keyv 5 with `useKeyPrefix: false`. Up to release 0.10.0 it shared
 * its entry with the key `1`, and such an entry does not say which of the two wrote it. So both keys read it.
 */
export function repeatingLocation(prefix: string, key: string): KeyLocation {
  const mayBeOwn = (entry: Found): boolean => !hasExactKey(entry) && mayBeOfKeyv(entry.value);
  return { key: prefix + key, isExact: true, former: { key, mayBeOwn } };
}

function mayBeUnmarkedKeyv(entry: Found): boolean {
  return !isMarked(entry) && mayBeOfKeyv(entry.value);
}

/** Keyv stores `{ value, expires }` as an object, or as the text or bytes that its serializer produces. */
function mayBeOfKeyv(value: unknown): boolean {
  return typeof value === 'string' || value instanceof Uint8Array || 'value' in Object(value);
}

function isOfDefaultSerializer({ value, contentType }: Found): boolean {
  if (contentType !== 'text/plain; charset=utf-8' || typeof value !== 'string') return false;
  if (!/^\{"(value|expires)":/.test(value)) return false;
  try {
    const { value: _, expires, ...others } = JSON.parse(value) as Record<string, unknown>;
    return typeof (expires ?? 0) === 'number' && Object.keys(others).length === 0;
  } catch {
    return false;
  }
}
