/**
 * Keys and values inside JSON.
 *
 * A key is text, or base64url with `"encoding": "base64url"` next to it, like the parameter `encoding` of a key in a path.
 *
 * A value is an object with exactly one member: `json` (the value itself), `text` or `base64`. The content type selects the member. A value
 * that does not match its content type is `base64`, so every value has one form and none is altered.
 */
import { Problem } from '../../../base/problem-details.ts';
import { decodeBase64url, decodeText } from '../request/request-target.ts';

export interface KeyForm {
  readonly key: string;
  readonly encoding?: 'base64url';
}

/** @param encoding the client's choice. A key that is not UTF-8 is always base64url */
export function keyForm(key: Uint8Array, encoding: 'base64url' | undefined): KeyForm {
  const text = encoding === undefined ? decodeText(key) : undefined;
  if (text !== undefined) return { key: text };
  const { buffer, byteOffset, length } = key;
  return { key: Buffer.from(buffer, byteOffset, length).toString('base64url'), encoding: 'base64url' };
}

/** @throws Problem INVALID_ENCODING, INVALID_PARAMETER */
export function readKeyForm(key: unknown, encoding: unknown): Uint8Array {
  if (typeof key !== 'string') throw new Problem('INVALID_ENCODING', `the key must be a string, got ${typeof key}`);
  if (encoding === 'base64url') return decodeBase64url(key);
  if (encoding !== undefined) {
    const got = JSON.stringify(encoding)?.slice(0, 40);
    throw new Problem('INVALID_PARAMETER', `encoding must be base64url, got ${got}`);
  }
  if (!/\p{Surrogate}/u.test(key)) return new Uint8Array(Buffer.from(key));
  throw new Problem('INVALID_ENCODING', 'the key must be well-formed Unicode, but has half a surrogate pair');
}

/** The bytes of a value, and its default content type. */
export interface FormedValue {
  readonly bytes: Uint8Array;
  readonly contentType: string;
}

/** Returns JSON text. Stored JSON is embedded unchanged, because parsing it could lose digits of numbers. */
export function valueForm(contentType: string, bytes: Uint8Array): string {
  const kind = kindOf(contentType);
  const text = kind === 'bytes' ? undefined : decodeText(bytes);
  if (text !== undefined && kind === 'text') return `{"text":${JSON.stringify(text)}}`;
  if (text !== undefined && isJson(text)) return `{"json":${text}}`;
  const { buffer, byteOffset, length } = bytes;
  return `{"base64":"${Buffer.from(buffer, byteOffset, length).toString('base64')}"}`;
}

/**
 * @param form the parsed object, except that its member `json` holds JSON text
 * @throws Problem INVALID_VALUE
 */
export function readValueForm(form: unknown): FormedValue {
  const [name, ...others] = typeof form === 'object' && form !== null ? Object.keys(form) : [];
  if (name === undefined || others.length > 0) throw invalid('got something else');
  const value: unknown = (form as Record<string, unknown>)[name];
  if (typeof value !== 'string') throw invalid(`and text and base64 must be strings, got ${typeof value}`);
  if (name === 'json') return { bytes: Buffer.from(value), contentType: 'application/json' };
  if (name === 'text') return { bytes: textBytes(value), contentType: 'text/plain; charset=utf-8' };
  if (name === 'base64') return { bytes: base64Bytes(value), contentType: 'application/octet-stream' };
  throw invalid(`got ${JSON.stringify(name.slice(0, 40))}`);
}

/** Classifies a content type. Text in a charset other than UTF-8 counts as bytes. */
export function kindOf(contentType: string): 'json' | 'text' | 'bytes' {
  const lower = contentType.toLowerCase();
  const type = (lower.split(';', 1)[0] ?? '').trim();
  const charset = /;\s*charset\s*=\s*"?([^\s;"]+)/.exec(lower)?.[1];
  if (type === 'application/json' || type.endsWith('+json')) return 'json';
  return type.startsWith('text/') && (charset === undefined || /^(utf-?8|us-ascii)$/.test(charset)) ? 'text' : 'bytes';
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Half a surrogate pair has no UTF-8 form, so a different text would be stored. */
function textBytes(text: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text)) throw invalid('got text with half a surrogate pair');
  return Buffer.from(text);
}

function base64Bytes(text: string): Uint8Array {
  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') === text) return bytes;
  throw invalid('got text that is not base64 (RFC 4648 §4, padded)');
}

function invalid(got: string): Problem {
  return new Problem('INVALID_VALUE', `the value must be an object with exactly one of json, text and base64, ${got}`);
}
