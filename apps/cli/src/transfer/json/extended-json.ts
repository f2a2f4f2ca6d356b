/** Reads the Extended JSON of `mongoexport`, which wraps a value of a type that JSON lacks in an object such as `{"$oid": "…"}`. */
import { parseZonedTime } from '../entries/import-entry.ts';
import { hasOnly, isObject } from './parse-record.ts';

/** These wrappers hold their value as text. */
const textWrappers = ['$oid', '$uuid', '$symbol', '$numberInt', '$numberLong', '$numberDouble', '$numberDecimal'];

/**
 * Returns the text of a wrapped id, number, date or binary value, and undefined for any other value. The relaxed, canonical and legacy
 * forms of a value give the same text.
 */
export function unwrap(value: unknown): string | undefined {
  if (!isObject(value)) return undefined;
  if ('$binary' in value && hasOnly(['$binary', '$type'], value)) {
    const { $binary: binary, $type: type } = value;
    return isObject(binary) ? binaryText(binary['base64'], binary['subType']) : binaryText(binary, type);
  }
  const [[name, content] = ['', undefined], other] = Object.entries(value);
  if (other !== undefined) return undefined;
  if (name === '$date') return dateText(content);
  return textWrappers.includes(name) && typeof content === 'string' ? content : undefined;
}

/** Only subtype 4 becomes a UUID. In the older subtype 3, the order of the bytes depends on the driver. */
function binaryText(base64: unknown, subtype: unknown): string | undefined {
  if (typeof base64 !== 'string') return undefined;
  const hex = Buffer.from(base64, 'base64').toString('hex');
  if (Number(subtype) !== 4 || hex.length !== 32) return base64;
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

function dateText(content: unknown): string | undefined {
  const ms = isObject(content)
    ? Number(content['$numberLong'])
    : typeof content === 'string'
      ? parseZonedTime(content)
      : content;
  const date = new Date(typeof ms === 'number' ? ms : Number.NaN);
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString();
}
