/** Writes numbers as lowercase hexadecimal digits. */

export function hex(value: number | bigint, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}

const pairs = Array.from({ length: 256 }, (_, byte) => hex(byte, 2));

export function hexOfByte(byte: number): string {
  return pairs[byte] as string;
}
