/** JSON that changes nothing in silence, whoever wrote it. */
import { parse, stringify } from 'lossless-json';
import { KvError, messageOf } from './errors.ts';
import { jsonFlaw } from './json-flaw.ts';

export interface JsonOptions {
  /** Integers beyond 2^53 are BigInts, and BigInts can be written. Default: they are refused. */
  readonly bigint?: boolean | undefined;
}

/**
 * Numbers that JavaScript may round: integers of 16 digits and more, and what has an exponent of three. In JSON a number follows
 * one of these, and text in quotes does not.
 */
const longNumber = /(?:^|[\s:,[])-?(?:\d{16}|[\d.]+[eE]\+?\d{3})/;

/** `JSON.stringify` makes 0 of it, though JSON has it. */
const negativeZero = { test: (value: unknown) => Object.is(value, -0), stringify: () => '-0' };

/** @throws KvError INVALID_VALUE, naming what JSON cannot hold and where it is */
export function toJson(value: unknown, { bigint = false }: JsonOptions): string {
  let text: string | undefined;
  let cause: unknown;
  try {
    text = bigint ? stringify(value, undefined, undefined, [negativeZero]) : JSON.stringify(value);
  } catch (thrown) {
    cause = thrown;
  }
  // What is nested too deeply has no flaw that could be found in time.
  const flaw = cause instanceof RangeError ? undefined : jsonFlaw(value, { bigint, cyclic: text === undefined });
  const isNegativeZero = flaw?.what === '-0';
  if (text !== undefined && (flaw === undefined || (isNegativeZero && bigint))) return text;
  // Nothing else is wrong with it, and there is no BigInt in it.
  if (isNegativeZero && !bigint) return toJson(value, { bigint: true });
  if (flaw === undefined)
    throw new KvError('INVALID_VALUE', `the value cannot be written as JSON: ${String(cause)}`, { cause });
  const { what, advice, path } = flaw;
  const place = path.length === 0 ? '' : ` at ${pathText(path)}`;
  const hint = advice === undefined ? '' : `: ${advice}`;
  throw new KvError('INVALID_VALUE', `a value must be bytes, text or JSON, got ${what}${place}${hint}`, {
    cause,
  });
}

/** @throws SyntaxError, RangeError where a number cannot be given as it is written; neither quotes the text */
export function parseJson(text: string, { bigint = false }: JsonOptions): unknown {
  try {
    return longNumber.test(text) ? parseExactly(text, bigint) : JSON.parse(text);
  } catch (error) {
    throw error instanceof RangeError ? error : malformedJson(error);
  }
}

/** The parsers quote the text in their messages, so only the position is kept. */
function malformedJson(error: unknown): SyntaxError {
  const place = / at position \d+(?= \(line|$)/.exec(messageOf(error))?.[0] ?? '';
  return new SyntaxError(`the JSON is malformed${place}`);
}

function parseExactly(text: string, bigint: boolean): unknown {
  const parseNumber = (digits: string): number | bigint => exactNumber(digits, bigint);
  // As JSON.parse: of two properties of one name the last one counts.
  return parse(text, undefined, { parseNumber, onDuplicateKey: ({ newValue }) => newValue });
}

/** Digits that a JavaScript program wrote for a number are read as that number again, whatever its size. */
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

/** As a program would write it: `orders[2].price`. */
function pathText(path: readonly (string | number)[]): string {
  const steps = path.map((key, index) => {
    if (typeof key === 'number') return `[${key}]`;
    if (!/^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(key)) return `[${JSON.stringify(key)}]`;
    return index === 0 ? key : `.${key}`;
  });
  return steps.join('');
}
