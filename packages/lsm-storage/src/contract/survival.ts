/**
 * Chooses which unsynced parts of a disk survive a power loss. A test can enumerate all outcomes where random choice
 * would rarely hit the bad one. The parts (pages and names) are numbered from 0, in an order that is stable until the
 * next write.
 */

import type { Random } from './random.ts';

export class Survival {
  readonly #keeps: (part: number) => boolean;
  readonly #random: Random | undefined;
  #parts = 0;

  /** With `random`, the last surviving page of each file is torn at a random byte. */
  constructor(keeps: (part: number) => boolean, random?: Random) {
    this.#keeps = keeps;
    this.#random = random;
  }

  /** The number of parts decided so far. */
  get parts(): number {
    return this.#parts;
  }

  /** True if the next part survives. */
  keeps(): boolean {
    return this.#keeps(this.#parts++);
  }

  /** Returns how many bytes of a file's last surviving page survive. */
  lastPageBytes(pageBytes: number): number {
    return this.#random === undefined ? pageBytes : Math.floor(this.#random() * (pageBytes + 1));
  }
}
