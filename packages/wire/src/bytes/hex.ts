/** Converts between bytes and lowercase hexadecimal digits, without an intermediate array. */
import { malformed } from './errors.ts';

const pairs: readonly string[] = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** The value of a character that is not a digit. It does not fit into a byte. */
const noDigit = 0x100;
const digits = new Uint16Array(128).fill(noDigit);
for (const [value, digit] of [...'0123456789abcdef'].entries()) digits[digit.charCodeAt(0)] = value;

/** Returns the digits of the `length` bytes that start at `at`. */
export function hexOf(bytes: Uint8Array, at: number, length: number): string {
  let text = '';
  for (let index = at; index < at + length; index += 1) text += pairs[bytes[index] as number] ?? '';
  return text;
}

/** Writes the bytes that the digits of `text` stand for. @throws WireError MALFORMED for other characters. */
export function writeHex(bytes: DataView, at: number, text: string): void {
  let wrong = 0;
  for (let index = 0; index < text.length; index += 2) {
    const high = digits[text.charCodeAt(index)] ?? noDigit;
    const byte = (high << 4) | (digits[text.charCodeAt(index + 1)] ?? noDigit);
    wrong |= byte;
    bytes.setUint8(at + index / 2, byte);
  }
  if (wrong > 0xff) {
    throw malformed(`needed lowercase hexadecimal digits, got ${JSON.stringify(text.slice(0, 64))}`);
  }
}
