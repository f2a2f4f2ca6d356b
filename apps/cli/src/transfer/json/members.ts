/** Follows the members of a JSON object, character by character, without keeping their values. */
export class Members {
  /** The names of its first members. */
  readonly names = new Set<string>();
  /** The open brackets and braces: 0 outside the object. */
  depth = 0;
  #name = '';
  /** The beginning of the last string, with its escapes. */
  #string = '';
  #isInString = false;
  #isEscaped = false;

  /** Returns the name of a member if this character opens its list. */
  step(character: string): string | undefined {
    if (this.#isInString) {
      this.#isInString = this.#isEscaped || character !== '"';
      this.#isEscaped = !this.#isEscaped && character === '\\';
      if (this.#isInString && this.#string.length < maxNameLength) this.#string += character;
    } else if (character === '"') {
      this.#isInString = true;
      this.#string = '';
    } else if (character === ':' && this.depth === 1) {
      this.#name = unescaped(this.#string);
      if (this.names.size < maxNames) this.names.add(this.#name);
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
