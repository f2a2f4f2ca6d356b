/** Writes and parses JSON, and refuses to change a value silently. */
import { parse, stringify } from 'lossless-json';
import { KvError, messageOf } from './errors.ts';
import { jsonFlaw } from './json-flaw.ts';

export interface JsonOptions {
  /** Integers beyond 2^53 are BigInts, and BigInts can be written. Default: they are refused. */
  readonly bigint?: boolean | undefined;
}

/**
 * Matches numbers that JavaScript may round: integers of 16 or more digits, and exponents of three digits. The leading
 * character excludes most digits inside strings.
 */
const longNumber = /(?:^|[\s:,[])-?(?:\d{16}|[\d.]+[eE]\+?\d{3})/;

/** `JSON.stringify` writes -0 as 0, though JSON can express it. */
const negativeZero = { test: (value: unknown) => Object.is(value, -0), stringify: () => '-0' };

/** @throws KvError INVALID_VALUE, naming the part that JSON cannot hold and its path */
export function toJson(value: unknown, { bigint = false }: JsonOptions): string {
  let text: string | undefined;
  let cause: unknown;
  try {
    text = bigint ? stringify(value, undefined, undefined, [negativeZero]) : JSON.stringify(value);
  } catch (thrown) {
    cause = thrown;
  }
  // A RangeError means that the value is nested too deeply. A search for a flaw might never end.
  const flaw = cause instanceof RangeError ? undefined : jsonFlaw(value, { bigint, cyclic: text === undefined });
  const isNegativeZero = flaw?.what === '-0';
  if (text !== undefined && (flaw === undefined || (isNegativeZero && bigint))) return text;
  // -0 is the only flaw, so the value has no BigInt, and the lossless writer can take it.
  if (isNegativeZero && !bigint) return toJson(value, { bigint: true });
  if (flaw === undefined)
    throw new KvError('INVALID_VALUE', `the value cannot be written as JSON: ${String(cause)}`, { cause });
  const { what, advice, path } = flaw;
  const position = path.length === 0 ? '' : ` at ${pathText(path)}`;
  const hint = advice === undefined ? '' : `: ${advice}`;
  throw new KvError('INVALID_VALUE', `a value must be bytes, text or JSON, got ${what}${position}${hint}`, {
    cause,
  });
}

/** @throws SyntaxError, or RangeError if a number would lose precision; neither quotes the text */
export function parseJson(text: string, { bigint = false }: JsonOptions): unknown {
  try {
    return longNumber.test(text) ? parseExactly(text, bigint) : JSON.parse(text);
  } catch (error) {
    throw error instanceof RangeError ? error : malformedJson(error);
  }
}

/** The parsers quote the text in their messages, so only the position is kept. */
function malformedJson(error: unknown): SyntaxError {
  const position = / at position \d+(?= \(line|$)/.exec(messageOf(error))?.[0] ?? '';
  return new SyntaxError(`the JSON is malformed${position}`);
}

function parseExactly(text: string, bigint: boolean): unknown {
  const parseNumber = (digits: string): number | bigint => exactNumber(digits, bigint);
  // As in JSON.parse, the last of two properties with the same name wins.
  return parse(text, undefined, { parseNumber, onDuplicateKey: ({ newValue }) => newValue });
}

/** A large number that JavaScript itself wrote is read back as that number. */
function exactNumber(digits: string, bigint: boolean): number | bigint {
  const number = Number(digits);
  if (!Number.isFinite(number)) throw new RangeError('a number in it is too large');
  if (Number.isSafeInteger(number) || !/^-?\d+$/.test(digits)) return number;
  if (bigint) return BigInt(digits);
  if (String(number) === digits || BigInt(number) === BigInt(digits)) return number;
  throw new RangeError(
    'an integer in it would be rounded: open the keyspace with { bigint: true } to have it as a BigInt',
  );
}

/** Formats a path as in JavaScript: `orders[2].price`. */
function pathText(path: readonly (string | number)[]): string {
  const steps = path.map((key, index) => {
    if (typeof key === 'number') return `[${key}]`;
    if (!/^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(key)) return `[${JSON.stringify(key)}]`;
    return index === 0 ? key : `.${key}`;
  });
  return steps.join('');
}
