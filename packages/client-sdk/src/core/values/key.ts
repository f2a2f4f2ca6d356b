/** Callers give keys as text or bytes. The cluster knows only bytes. */
import { maxKeyBytes } from '@kv/wire/internal';
import { toBase64url } from './base64url.ts';
import { KvError } from './errors.ts';
import { wrongType } from './option-names.ts';
import { encodeUtf8 } from './utf8.ts';

export type Key = string | Uint8Array;

/** Returns bytes that the caller cannot change any more. @throws KvError KEY_EMPTY, KEY_TOO_LONG, KEY_INVALID */
export function encodeKey(key: Key): Uint8Array {
  const bytes = bytesOf(key);
  if (bytes.length === 0) throw new KvError('KEY_EMPTY', `a key must have 1 to ${maxKeyBytes} bytes, got 0`);
  if (bytes.length <= maxKeyBytes) return typeof key === 'string' ? bytes : new Uint8Array(bytes);
  throw new KvError('KEY_TOO_LONG', `a key must have 1 to ${maxKeyBytes} bytes, got ${bytes.length}`);
}

/** Unlike a key, a prefix may be empty. @throws KvError KEY_TOO_LONG, KEY_INVALID */
export function encodePrefix(prefix: Key): Uint8Array {
  const bytes = bytesOf(prefix);
  return bytes.length === 0 ? bytes : encodeKey(bytes);
}

/** Copies a binary key, so that the caller may reuse its memory. */
export function ownKey(key: Key): Key {
  return isBytes(key) ? new Uint8Array(key) : key;
}

/** Returns the bytes of a key. It checks the type, because a caller without TypeScript may pass anything. */
function bytesOf(key: Key): Uint8Array {
  if (typeof key === 'string') return encodeText(key);
  if (isBytes(key)) return key;
  throw wrongType('a key must be text or a Uint8Array', key, 'KEY_INVALID');
}

/** Avoids `instanceof`, because a test runner or an iframe has its own `Uint8Array`. */
function isBytes(key: Key): key is Uint8Array {
  return Object.prototype.toString.call(key) === '[object Uint8Array]';
}

/** Returns text if the key is valid UTF-8, else a copy of the bytes. Either form names the same key in a later call. */
export function decodeKey(key: Uint8Array): Key {
  try {
    return decoder.decode(key);
  } catch {
    return new Uint8Array(key);
  }
}

/** Returns the same text for both forms of a key, and undefined for a value that is no key. */
export function keyName(key: Key): string | undefined {
  if (typeof key === 'string') return key;
  if (!isBytes(key)) return undefined;
  const decoded = decodeKey(key);
  // No valid text key has half a surrogate pair.
  return typeof decoded === 'string' ? decoded : `\ud800${toBase64url(key)}`;
}

/** Formats a key for an error message. */
export function keyText(key: Key): string {
  if (typeof key === 'string') return JSON.stringify(key);
  return isBytes(key) ? `of the bytes ${toBase64url(key)} (base64url)` : 'of a wrong type';
}

/** Encodes a text key, and refuses lone surrogates. UTF-8 encoding would replace them, so two different keys could become one. */
function encodeText(key: string): Uint8Array {
  if (key.isWellFormed()) return encodeUtf8(key);
  throw new KvError('KEY_INVALID', 'a key must be well-formed Unicode, got half a surrogate pair');
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
