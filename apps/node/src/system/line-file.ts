/**
 * Writes the lines of a log. A line that cannot be written, as on a full disk or a closed pipe, is lost, and never ends
 * the process.
 */

/** Writes the bytes from this position on, and returns how many of them it wrote. */
export type WriteBytes = (bytes: Uint8Array, from: number) => number;

const lineEnd = '\n'.charCodeAt(0);

export class LineFile {
  readonly #writeBytes: WriteBytes;
  readonly #reportLost: (lines: number) => void;
  #lost = 0;
  /** True if the last line was only partly written. */
  #isTorn = false;

  /** @param reportLost writes a line that says how many were lost; called once lines can be written again */
  constructor(writeBytes: WriteBytes, reportLost: (lines: number) => void) {
    this.#writeBytes = writeBytes;
    this.#reportLost = reportLost;
  }

  /** @param line ends with a line feed */
  write(line: string): void {
    try {
      this.#append(line);
    } catch {
      this.#lost += 1;
      return;
    }
    const lost = this.#lost;
    if (lost === 0) return;
    this.#lost = 0;
    this.#reportLost(lost);
    // If the report could not be written either, restore the count of lost lines.
    if (this.#lost > 0) this.#lost = lost;
  }

  #append(line: string): void {
    const bytes = Buffer.from(this.#isTorn ? `\n${line}` : line);
    for (let at = 0; at < bytes.length;) {
      at += this.#writeBytes(bytes, at);
      this.#isTorn = bytes[at - 1] !== lineEnd;
    }
  }
}
