const clearLine = '\r\u001B[K';

/** Shows a run while it lasts: one line on a terminal says what is being measured, and finished tables appear above it. */
export class Progress {
  readonly #write: ((text: string) => void) | undefined;
  readonly #print: (line: string) => void;
  readonly #startedAt = performance.now();
  readonly #timer: NodeJS.Timeout | undefined;
  #text = '';

  /**
   * @param write writes to the terminal; `undefined` without a terminal
   * @param print takes the lines that stay
   */
  constructor(write: ((text: string) => void) | undefined, print: (line: string) => void) {
    this.#write = write;
    this.#print = print;
    if (write !== undefined) this.#timer = setInterval(() => this.#show(), 1000);
    this.#timer?.unref();
  }

  /** Says what has begun. */
  say(text: string): void {
    this.#text = text;
    this.#show();
  }

  /** Prints results at once, so that an interrupted run leaves them. */
  print(lines: readonly string[]): void {
    this.#write?.(clearLine);
    for (const line of lines) this.#print(line);
  }

  /** Leaves the line empty. */
  stop(): void {
    clearInterval(this.#timer);
    this.#write?.(clearLine);
  }

  #show(): void {
    const seconds = Math.round((performance.now() - this.#startedAt) / 1000);
    this.#write?.(`${clearLine}${this.#text}, ${seconds} s`);
  }
}
