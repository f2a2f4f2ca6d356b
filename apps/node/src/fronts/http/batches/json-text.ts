/**
 * Takes values out of JSON text as they are written. Parsing and writing them anew would alter them: numbers beyond 2^53 lose digits,
 * `1.10` becomes `1.1`, and `1e400` becomes `null`.
 */

/** A path segment that matches every item of an array. */
export const eachItem: unique symbol = Symbol('each item');

export type JsonPath = readonly (string | typeof eachItem)[];

/**
 * The text, with each value at `path` replaced by a string that holds the JSON text of that value.
 * @param text valid JSON: it is not checked here
 */
export function quoteValuesAt(path: JsonPath, text: string): string {
  return new Quoting(text).run(path);
}

class Quoting {
  readonly #text: string;
  readonly #pieces: string[] = [];
  /** The text before this offset is in `#pieces`. */
  #copied = 0;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  run(path: JsonPath): string {
    this.#value(path);
    return [...this.#pieces, this.#text.slice(this.#copied)].join('');
  }

  /** Advances past one value. The recursion is only as deep as the path, however deep the value is. */
  #value(path: JsonPath): void {
    this.#skip(blank);
    const [step, ...rest] = path;
    const first = this.#text[this.#at];
    if (step === undefined) this.#quote();
    else if (first === '[' && step === eachItem) this.#items(() => this.#value(rest));
    else if (first === '{' && step !== eachItem) this.#items(() => this.#member(step, rest));
    else this.#skipValue();
  }

  #items(each: () => void): void {
    this.#at += 1;
    for (this.#skip(blank); !closes(this.#text[this.#at]); this.#skip(separator)) each();
    this.#at += 1;
  }

  #member(step: string, rest: JsonPath): void {
    const start = this.#at;
    this.#skipString();
    const name: unknown = JSON.parse(this.#text.slice(start, this.#at));
    this.#skip(separator);
    if (name === step) this.#value(rest);
    else this.#skipValue();
  }

  #quote(): void {
    const start = this.#at;
    this.#skipValue();
    this.#pieces.push(this.#text.slice(this.#copied, start), JSON.stringify(this.#text.slice(start, this.#at)));
    this.#copied = this.#at;
  }

  #skipValue(): void {
    let depth = 0;
    do {
      const character = this.#text[this.#at];
      if (character === '"') this.#skipString();
      else if (character === '[' || character === '{' || closes(character)) {
        depth += closes(character) ? -1 : 1;
        this.#at += 1;
      } else this.#skip(depth === 0 ? scalar : between);
    } while (depth > 0);
  }

  #skipString(): void {
    do this.#at += this.#text[this.#at] === '\\' ? 2 : 1;
    while (this.#text[this.#at] !== '"');
    this.#at += 1;
  }

  /** @param characters a sticky pattern that also matches the empty string */
  #skip(characters: RegExp): void {
    characters.lastIndex = this.#at;
    characters.test(this.#text);
    this.#at = characters.lastIndex;
  }
}

const blank = /[ \t\n\r]*/y;
const separator = /[ \t\n\r,:]*/y;
/** The characters of a number, `true`, `false` or `null`. */
const scalar = /[-+.\w]*/y;
/** The characters that neither begin nor end a string, a list or an object. */
const between = /[^"[\]{}]*/y;

function closes(character: string | undefined): boolean {
  return character === ']' || character === '}';
}
