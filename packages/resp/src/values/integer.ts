/** The integers of Redis: 64 bits with a sign, in decimal digits without a plus sign, spaces or leading zeros. */
import { ReplyError } from '../protocol/reply.ts';

export const isInt64 = (number: bigint): boolean => BigInt.asIntN(64, number) === number;

export function parseInteger(text: string): bigint | undefined {
  const number = /^(?:0|-?[1-9]\d{0,18})$/.test(text) ? BigInt(text) : undefined;
  return number !== undefined && isInt64(number) ? number : undefined;
}

/** @throws ReplyError */
export function readInteger(text: string): bigint {
  const number = parseInteger(text);
  if (number === undefined) throw new ReplyError('value is not an integer or out of range');
  return number;
}

/** @throws ReplyError */
export function addIntegers(first: bigint, second: bigint): bigint {
  const sum = first + second;
  if (!isInt64(sum)) throw new ReplyError('increment or decrement would overflow');
  return sum;
}
