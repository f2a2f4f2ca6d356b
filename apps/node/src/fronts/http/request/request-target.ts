/**
 * Parses the raw request target. The `URL` class would remove `..` and decode too much, and a key may have any bytes.
 * Node passes the target as Latin-1, one character per byte.
 */
import { Problem } from '../../../base/problem-details.ts';

export interface RequestTarget {
  /** The path, still percent-encoded. */
  readonly path: string;
  readonly parameters: ReadonlyMap<string, string>;
  /** The raw query string. */
  readonly query: string;
}

/** @throws Problem INVALID_TARGET, INVALID_PARAMETER (a parameter given twice) */
export function parseRequestTarget(target: string): RequestTarget {
  const origin = originForm(target);
  const question = origin.indexOf('?');
  const path = question < 0 ? origin : origin.slice(0, question);
  if (!path.startsWith('/') || /[#\\]/.test(path)) {
    throw new Problem(
      'INVALID_TARGET',
      'the path must start with a slash, and # and \\ must be written as %23 and %5C',
    );
  }
  const query = question < 0 ? '' : origin.slice(question + 1);
  return { path, parameters: query === '' ? noParameters : parseParameters(query), query };
}

/** Returns the path for routing. {@link parseRequestTarget} validates it later. */
export function routingPath(target: string): string {
  return originForm(target).split('?', 1)[0] ?? '/';
}

/** The keyspace's name in a path that begins with `/v1/keyspaces/`. @throws Problem INVALID_ENCODING */
export function keyspaceOf(path: string): string {
  const [, keyspace = ''] = keyPathForm.exec(path) ?? [];
  return decodeKeyspace(keyspace);
}

/**
 * Returns the bytes of a key, or of its beginning, from a parameter; `undefined` if the request does not have the parameter. As in every
 * parameter `+` is a space. Bytes that are not UTF-8 are refused: `URLSearchParams` would replace them.
 * @throws Problem INVALID_ENCODING
 */
export function keyParameter(query: string, name: string, encoding: string | undefined): Uint8Array | undefined {
  const given = query.split('&').find((part) => part === name || part.startsWith(`${name}=`));
  if (given === undefined) return undefined;
  const bytes = percentDecode(given.slice(name.length + 1).replaceAll('+', ' '));
  const text = decodeUtf8(bytes, name);
  return encoding === 'base64url' ? decodeBase64url(text) : bytes;
}

/** Returns the keyspace's name, and the key: everything after `/keys/`, still encoded. */
export function keyAddress(path: string): { keyspace: string; key: string } {
  const parts = keyPathForm.exec(path);
  return { keyspace: decodeKeyspace(parts?.[1] ?? ''), key: parts?.[2] ?? '' };
}

const keyPathForm = /^\/v1\/keyspaces\/([^/]*)(?:\/keys\/(.*))?/s;

/** Text that does not match is ASCII without escapes, and needs no decoding. */
const needsDecoding = /[^ -$&-~]/;

function decodeKeyspace(segment: string): string {
  return needsDecoding.test(segment) ? decodeUtf8(percentDecode(segment), 'keyspace') : segment;
}

/**
 * Decodes a key, which is percent-encoded UTF-8 by default. `encoding=base64url` allows any bytes, and keys like `..`
 * that clients remove from a path.
 * @throws Problem KEY_EMPTY, INVALID_ENCODING
 */
export function decodeKey(segment: string, encoding: string | undefined): Uint8Array {
  if (segment === '') throw new Problem('KEY_EMPTY', 'the key must have 1 to 4096 bytes, got none');
  if (segment.includes('/')) {
    const detail = 'a slash in a key must be written %2F; if a proxy decodes that, use ?encoding=base64url';
    throw new Problem('INVALID_ENCODING', detail);
  }
  if (encoding === 'base64url') return decodeBase64url(segment);
  if (!needsDecoding.test(segment)) return latin1Bytes(segment);
  const bytes = percentDecode(segment);
  decodeUtf8(bytes, 'key');
  return bytes;
}

const noParameters: ReadonlyMap<string, string> = new Map();

/** A target may be the absolute form, which proxies send: `http://host/path`. */
function originForm(target: string): string {
  if (!/^https?:\/\//i.test(target)) return target;
  const path = target.indexOf('/', target.indexOf('//') + 2);
  return path < 0 ? '/' : target.slice(path);
}

function parseParameters(query: string): Map<string, string> {
  const parameters = new Map<string, string>();
  for (const [name, value] of new URLSearchParams(query)) {
    if (parameters.has(name)) throw new Problem('INVALID_PARAMETER', `the parameter ${name} is given twice`);
    parameters.set(name, value);
  }
  return parameters;
}

function percentDecode(text: string): Uint8Array {
  if (/%(?![0-9A-Fa-f]{2})/.test(text)) {
    throw new Problem(
      'INVALID_ENCODING',
      'a percent sign must be followed by two hexadecimal digits; write a literal percent sign as %25',
    );
  }
  const latin1 = text.replaceAll(/%([0-9A-Fa-f]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return latin1Bytes(latin1);
}

function latin1Bytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

function decodeUtf8(bytes: Uint8Array, what: string): string {
  const text = decodeText(bytes);
  if (text !== undefined) return text;
  const detail = `the ${what} must be percent-encoded UTF-8; a key of other bytes needs ?encoding=base64url`;
  throw new Problem('INVALID_ENCODING', detail);
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns undefined if the bytes are not UTF-8. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return strictUtf8.decode(bytes);
  } catch {
    return undefined;
  }
}

/** @throws Problem INVALID_ENCODING */
export function decodeBase64url(segment: string): Uint8Array {
  const unpadded = segment.replace(/(?:=|%3[Dd]){1,2}$/, '');
  const bytes = Buffer.from(unpadded, 'base64url');
  if (bytes.toString('base64url') !== unpadded) {
    throw new Problem('INVALID_ENCODING', 'the key is not base64url: A–Z a–z 0–9 - _ and no superfluous bits');
  }
  return new Uint8Array(bytes);
}
