/** Printable ASCII (U+0020 to U+007E). Content types and proposer names repeat often, so the latest ones are cached. */
import { malformed } from './errors.ts';

const slots = 64;
const known: string[] = new Array<string>(slots).fill('');

/** @throws WireError MALFORMED for other bytes */
export function readPrintable(bytes: Uint8Array, at: number, length: number): string {
  const slot = length === 0 ? 0 : (length + 7 * (bytes[at + length - 1] as number)) % slots;
  const text = known[slot] ?? '';
  return isAt(text, bytes, at, length) ? text : (known[slot] = decoded(bytes, at, length));
}

/** @throws WireError MALFORMED for other characters */
export function writePrintable(bytes: DataView, at: number, text: string): void {
  for (let index = 0; index < text.length; index += 1) bytes.setUint8(at + index, checked(text.charCodeAt(index)));
}

function isAt(text: string, bytes: Uint8Array, at: number, length: number): boolean {
  if (text.length !== length) return false;
  // Proposer names differ near the end, so the comparison starts there.
  for (let index = length - 1; index >= 0; index -= 1) {
    if (text.charCodeAt(index) !== bytes[at + index]) return false;
  }
  return true;
}

function decoded(bytes: Uint8Array, at: number, length: number): string {
  const units: number[] = [];
  for (let index = 0; index < length; index += 1) units.push(checked(bytes[at + index] as number));
  return String.fromCharCode(...units);
}

function checked(unit: number): number {
  if (unit >= 0x20 && unit <= 0x7e) return unit;
  throw malformed(`needed printable ASCII, got the character ${unit}`);
}
