/** The run files and value files of the current version, ordered by their numbers. */

import { firstIndexWhere } from '../base/search.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { ValueFile } from '../value-file/value-file.ts';

export type StoreFile = SortedRun | ValueFile;

export class LiveFiles {
  /** The file numbers, in ascending order. */
  readonly #numbers: number[] = [];
  readonly #files: Map<number, StoreFile> = new Map();
  #bytes = 0;
  /** The argument and the result of the last {@link bytesBelow}. Edits keep the result up to date. */
  #mark = 0;
  #bytesBelowMark = 0;

  constructor(files: readonly StoreFile[]) {
    for (const file of files) this.add(file);
  }

  /** The size of all files. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns a new list, by ascending number. */
  all(): StoreFile[] {
    return this.#numbers.map((number) => this.#files.get(number) as StoreFile);
  }

  get(number: number): StoreFile | undefined {
    return this.#files.get(number);
  }

  /** Returns the highest number of a file below this one. */
  numberBelow(number: number): number | undefined {
    return this.#numbers[this.#indexOf(number) - 1];
  }

  /** The size of the files with lower numbers. It visits only the files between this number and that of the last call. */
  bytesBelow(number: number): number {
    const [from, to] = [this.#indexOf(this.#mark), this.#indexOf(number)];
    for (const between of this.#numbers.slice(Math.min(from, to), Math.max(from, to))) {
      this.#bytesBelowMark += Math.sign(to - from) * (this.#files.get(between) as StoreFile).description.bytes;
    }
    this.#mark = number;
    return this.#bytesBelowMark;
  }

  add(file: StoreFile): void {
    const { number, bytes } = file.description;
    this.#numbers.splice(this.#indexOf(number), 0, number);
    this.#files.set(number, file);
    this.#count(number, bytes);
  }

  /** Removes a file, which must be live. */
  remove({ description: { number, bytes } }: StoreFile): void {
    this.#numbers.splice(this.#indexOf(number), 1);
    this.#files.delete(number);
    this.#count(number, -bytes);
  }

  #count(number: number, bytes: number): void {
    this.#bytes += bytes;
    if (number < this.#mark) this.#bytesBelowMark += bytes;
  }

  #indexOf(number: number): number {
    return firstIndexWhere(this.#numbers, (each) => each >= number);
  }
}
