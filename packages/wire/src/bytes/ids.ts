/**
 * Converts ids between 16 bytes and text. The same few members and clients appear in every message, so conversions are
 * cached. A repeated id then gives the same string, which is cheap to compare.
 */
import { writeHex } from './hex.ts';

/** The size of the cache. A new id evicts the one in its slot. */
const slots = 1024;

export class Ids {
  readonly #textOf: (digits: string) => string;
  readonly #digitsOf: (text: string) => string;
  readonly #texts: (string | undefined)[] = new Array<undefined>(slots).fill(undefined);
  /** The four words of the id in each slot. */
  readonly #words = new Int32Array(4 * slots);
  readonly #slotOf = new Map<string, number>();

  /** @param digitsOf returns the 32 digits of an id's text, and throws for other texts */
  constructor(textOf: (digits: string) => string, digitsOf: (text: string) => string) {
    this.#textOf = textOf;
    this.#digitsOf = digitsOf;
  }

  /** Returns the text of an id, given as four words. */
  read(a: number, b: number, c: number, d: number): string {
    const slot = slotFor(a, d);
    const [text, words, first] = [this.#texts[slot], this.#words, 4 * slot];
    const isIt = words[first] === a && words[first + 1] === b && words[first + 2] === c && words[first + 3] === d;
    if (isIt && text !== undefined) return text;
    return this.#keep(a, b, c, d, this.#textOf([a, b, c, d].map(hexOfWord).join('')));
  }

  write(bytes: DataView, at: number, text: string): void {
    const slot = this.#slotOf.get(text);
    if (slot === undefined) {
      writeHex(bytes, at, this.#digitsOf(text));
      this.#keep(bytes.getInt32(at), bytes.getInt32(at + 4), bytes.getInt32(at + 8), bytes.getInt32(at + 12), text);
      return;
    }
    for (let index = 0; index < 4; index += 1) bytes.setInt32(at + 4 * index, this.#words[4 * slot + index] ?? 0);
  }

  #keep(a: number, b: number, c: number, d: number, text: string): string {
    const slot = slotFor(a, d);
    const before = this.#texts[slot];
    if (before !== undefined) this.#slotOf.delete(before);
    this.#texts[slot] = text;
    this.#slotOf.set(text, slot);
    this.#words.set([a, b, c, d], 4 * slot);
    return text;
  }
}

function hexOfWord(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0');
}

/** UUIDs of version 7, and actors made from them, start with the time and end with random bits. */
function slotFor(first: number, last: number): number {
  return (first ^ last ^ (last >>> 10) ^ (last >>> 20)) & (slots - 1);
}
