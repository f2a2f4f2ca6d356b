/**
 * Encodes a value as bytes, text or JSON, and stores the content type that says which. So a value that any client puts
 * as `application/json` is read as an object here, and the reverse.
 */
import { maxFrameBytes, type Put } from '@kv/wire';
import { maxContentTypeBytes, maxKeyBytes, valueCodecs } from '@kv/wire/internal';
import { type Bytes, copyOf, isBytes } from './bytes.ts';
import { KvError } from './errors.ts';
import { type JsonOptions, parseJson, toJson } from './json.ts';
import { wrongType } from './option-names.ts';
import { decodeText } from './text-encoding.ts';
import { encodeUtf8 } from './utf8.ts';

export interface EncodedValue {
  readonly contentType: string;
  readonly bytes: Uint8Array;
  /** The time to live in milliseconds; 0 means no expiry. Default: the keyspace's time to live. */
  readonly ttlMs?: number | undefined;
  /** The time at which the value expires, in milliseconds since 1970. It overrides `ttlMs`. */
  readonly deadline?: number | undefined;
}

/**
 * The largest value that fits into one frame beside its header and key. Smaller values are checked by the node, which knows the keyspace's
 * limit.
 */
const maxSentBytes = maxFrameBytes - maxKeyBytes - 1024;
const maxValueBytes = 1024 * 1024;

export interface EncodingOptions extends JsonOptions {
  /** Overrides the content type for bytes, text or JSON. */
  readonly contentType?: string | undefined;
}

/**
 * The result shares no memory with the value, so the caller may change the value afterwards.
 * @throws KvError INVALID_VALUE, VALUE_TOO_LARGE, INVALID_CONTENT_TYPE
 */
export function encodeValue(value: unknown, options: EncodingOptions = {}): EncodedValue {
  const encoded = encodeByKind(value, options);
  const { length } = encoded.bytes;
  if (length > maxSentBytes) {
    const limit = `at most ${maxValueBytes} bytes (less in a keyspace with siblings and more than 3 replicas)`;
    throw new KvError('VALUE_TOO_LARGE', `a value must have ${limit}, got ${length}`);
  }
  const { contentType } = options;
  return contentType === undefined ? encoded : { ...encoded, contentType: checkedContentType(contentType) };
}

/** The content type of hashes that Redis clients store. Their fields are text. */
const hashContentType = 'application/vnd.kv.hash+json';

/**
 * Like {@link encodeValue}, but keeps the content type of the old value if a read with that type returns the new value.
 * @param options `raw` is true if reads return bytes for every type
 */
export function encodeInPlaceOf(
  old: EncodedValue | undefined,
  value: unknown,
  options: EncodingOptions & { readonly raw?: boolean | undefined },
): EncodedValue {
  const encoded = encodeValue(value, options);
  if (old === undefined || options.contentType !== undefined) return encoded;
  const { type, isText, isJson } = parseContentType(old.contentType);
  if (isBytes(value))
    return options.raw || !(isText || isJson) ? { ...encoded, contentType: old.contentType } : encoded;
  const contentType = old.contentType.replace(/(;\s*charset\s*=\s*)(?!\s|"?utf-?8)[^\s;]+/i, '$1utf-8');
  if (typeof value !== 'string') {
    const fits = type === hashContentType ? isHash(value) : isJson;
    return fits ? { ...encoded, contentType } : encoded;
  }
  // A string that was stored as JSON stays JSON, because programs in other languages will parse it.
  if (isJson && old.bytes[0] === 0x22) return { contentType, bytes: encodeUtf8(JSON.stringify(value)) };
  return type.startsWith('text/') ? { ...encoded, contentType } : encoded;
}

function isHash(value: unknown): boolean {
  const isText = (field: unknown): boolean => field === undefined || typeof field === 'string';
  return typeof value === 'object' && value !== null && !Array.isArray(value) && Object.values(value).every(isText);
}

/**
 * @param bytes may share memory with other messages; the result never does
 * @throws KvError UNDECODABLE_VALUE, with a copy of the bytes
 */
export function decodeValue(contentType: string, bytes: Uint8Array, options: JsonOptions = {}): unknown {
  const { type, charset, isText, isJson } = parseContentType(contentType);
  if (!isText && !isJson) return new Uint8Array(bytes);
  try {
    const text = decodeText(bytes, { isJson, charset });
    return isJson ? parseJson(text, options) : text;
  } catch (cause) {
    const message = `the stored bytes cannot be read as ${type}, their content type: ${(cause as Error).message}`;
    throw new KvError('UNDECODABLE_VALUE', message, { cause, raw: new Uint8Array(bytes) });
  }
}

/** Returns the fields of an uncompressed value in a `put` or `change` message. */
export function plain({
  contentType,
  bytes,
  ttlMs,
}: EncodedValue): Pick<Put, 'contentType' | 'codec' | 'rawLength' | 'value' | 'ttlMs'> {
  const expiry = ttlMs === undefined ? {} : { ttlMs };
  return { contentType, codec: valueCodecs.plain, rawLength: bytes.length, value: bytes, ...expiry };
}

function encodeByKind(value: unknown, options: JsonOptions): EncodedValue {
  if (isBytes(value)) return { contentType: 'application/octet-stream', bytes: copied(value) };
  if (typeof value !== 'string') {
    return { contentType: 'application/json', bytes: encodeUtf8(toJson(value, options)) };
  }
  // UTF-8 encoding would replace a lone surrogate in plain text. In JSON the surrogate is escaped, and so survives.
  if (!value.isWellFormed())
    throw new KvError('INVALID_VALUE', 'text must be well-formed Unicode, got half a surrogate pair');
  return { contentType: 'text/plain; charset=utf-8', bytes: encodeUtf8(value) };
}

function copied(bytes: Bytes): Uint8Array {
  try {
    return copyOf(bytes);
  } catch (cause) {
    throw new KvError('INVALID_VALUE', 'the buffer of the value is detached', { cause });
  }
}

function checkedContentType(contentType: string): string {
  if (typeof contentType !== 'string') throw wrongType('contentType must be text', contentType, 'INVALID_CONTENT_TYPE');
  if (/^[\x20-\x7e]+$/.test(contentType) && contentType.length <= maxContentTypeBytes) return contentType;
  const message = `contentType must have 1 to ${maxContentTypeBytes} printable ASCII characters`;
  throw new KvError('INVALID_CONTENT_TYPE', `${message}, got ${JSON.stringify(contentType.slice(0, 200))}`);
}

/** Caches the last content type, because most values that a program reads have the same one. */
let parsed = { contentType: '', type: '', charset: undefined as string | undefined, isText: false, isJson: false };

function parseContentType(contentType: string): typeof parsed {
  if (contentType === parsed.contentType) return parsed;
  const lower = contentType.toLowerCase();
  const type = (lower.split(';', 1)[0] ?? '').trim();
  const charset = /;\s*charset\s*=\s*"?([^\s;"]+)/.exec(lower)?.[1];
  const isText = type.startsWith('text/') && (charset === undefined || /^(utf-?8|us-ascii)$/.test(charset));
  const isJson = type === 'application/json' || type.endsWith('+json');
  return (parsed = { contentType, type, charset, isText, isJson });
}
