/** Follows the members of a JSON object, character by character, without keeping their values. */
export class Members {
  /** The names of its first members, each with the first two characters of its value that are not white space. */
  readonly starts = new Map<string, string>();
  /** The open brackets and braces: 0 outside the object. */
  depth = 0;
  #name = '';
  /** Undefined unless the value of `#name` has only just begun. */
  #start: string | undefined;
  /** The beginning of the last string, with its escapes. */
  #string = '';
  #isInString = false;
  #isEscaped = false;

  /** Returns the name of a member if this character opens its list. */
  step(character: string): string | undefined {
    if (this.#start !== undefined && character.trim() !== '') {
      this.starts.set(this.#name, (this.#start += character));
      if (this.#start.length === 2) this.#start = undefined;
    }
    if (this.#isInString) {
      this.#isInString = this.#isEscaped || character !== '"';
      this.#isEscaped = !this.#isEscaped && character === '\\';
      if (this.#isInString && this.#string.length < maxNameLength) this.#string += character;
    } else if (character === '"') {
      this.#isInString = true;
      this.#string = '';
    } else if (character === ':' && this.depth === 1) {
      this.#name = unescaped(this.#string);
      if (this.starts.size < maxNames) this.starts.set(this.#name, (this.#start = ''));
    } else if (character === '}' || character === ']') this.depth -= 1;
    else if (character === '{') this.depth += 1;
    else if (character === '[' && ++this.depth === 2) return this.#name;
    return undefined;
  }
}

const [maxNames, maxNameLength] = [100_000, 256];

function unescaped(name: string): string {
  try {
    return JSON.parse(`"${name}"`) as string;
  } catch {
    return name;
  }
}
