/**
 * Counts how much of each value file the runs point to. A terabyte has thousands of value files, so the totals are updated incrementally,
 * and an edit visits only the files to which its own runs point.
 */

import type { RunDescription, ValueFileDescription } from '../ports/manifest.ts';
import { largestBytesOf, referencesByFile } from './run-outline.ts';

/** The bytes of a value file that no run refers to. */
export interface FileGarbage {
  readonly file: number;
  readonly bytes: number;
  readonly garbage: number;
}

export function shareOf({ bytes, garbage }: FileGarbage): number {
  return garbage / bytes;
}

export interface UsageEdit {
  readonly addedRuns: readonly RunDescription[];
  readonly removedRuns: readonly RunDescription[];
  readonly addedFiles: readonly ValueFileDescription[];
  readonly removedFiles: readonly number[];
}

interface Usage {
  readonly description: ValueFileDescription;
  /** How many of this file's values are still referenced by runs, and their total size. */
  values: number;
  bytes: number;
  garbage: number;
}

export class ValueUsage {
  readonly #files: Map<number, Usage> = new Map();
  readonly #withGarbage: Set<Usage> = new Set();
  readonly #unused: Set<Usage> = new Set();
  #bytes = 0;
  #garbageBytes = 0;
  /** The cached size of the largest file. It is reset to `undefined` when that file is removed. */
  #largestBytes: number | undefined = 0;
  /** The cached result of `emptiestFirst`. It is reset to `undefined` when the garbage of a file changes. */
  #emptiestFirst: readonly FileGarbage[] | undefined;

  constructor(runs: readonly RunDescription[], files: readonly ValueFileDescription[]) {
    this.apply({ addedRuns: runs, removedRuns: [], addedFiles: files, removedFiles: [] });
  }

  /** The number of value files. */
  get count(): number {
    return this.#files.size;
  }

  /** The size of all value files. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The garbage in all value files, except the files to which no run points: the next edit removes those files. */
  get garbageBytes(): number {
    return this.#garbageBytes;
  }

  /** The size of the largest value file, or 0. */
  get largestBytes(): number {
    return (this.#largestBytes ??= largestBytesOf(Array.from(this.#files.values(), (usage) => usage.description)));
  }

  /** The files that have garbage, sorted by their share of garbage, highest first. */
  get emptiestFirst(): readonly FileGarbage[] {
    this.#emptiestFirst ??= Array.from(this.#withGarbage, ({ description: { number, bytes }, garbage }) => {
      return { file: number, bytes, garbage };
    }).sort((left, right) => shareOf(right) - shareOf(left) || left.file - right.file);
    return this.#emptiestFirst;
  }

  descriptionOf(file: number): ValueFileDescription | undefined {
    return this.#files.get(file)?.description;
  }

  /** Returns how many of this file's values are still referenced by runs, or `undefined` if there is no such file. */
  usedValuesOf(file: number): number | undefined {
    return this.#files.get(file)?.values;
  }

  /** Returns the value files that would no longer be referenced after an edit that removes and adds these runs. */
  unusedAfter(removedRuns: readonly RunDescription[], addedRuns: readonly RunDescription[]): number[] {
    const [removed, added] = [referencesByFile(removedRuns), referencesByFile(addedRuns)];
    const unused = Array.from(this.#unused, ({ description }) => description.number);
    for (const { file, values } of removed.values()) if (this.usedValuesOf(file) === values) unused.push(file);
    return unused.filter((file) => !added.has(file));
  }

  /** Updates the totals for an edit. Ignores references to files that are gone, because range tombstones cover those entries. */
  apply({ addedRuns, removedRuns, addedFiles, removedFiles }: UsageEdit): void {
    const changed = new Set<Usage>();
    for (const file of removedFiles) this.#remove(file);
    for (const description of addedFiles) changed.add(this.#add(description));
    for (const run of addedRuns) this.#count(run, 1, changed);
    for (const run of removedRuns) this.#count(run, -1, changed);
    for (const usage of changed) {
      this.#setGarbage(usage, garbageOf(usage));
      if (usage.values === 0) this.#unused.add(usage);
      else this.#unused.delete(usage);
    }
  }

  #add(description: ValueFileDescription): Usage {
    const usage = { description, values: 0, bytes: 0, garbage: 0 };
    this.#files.set(description.number, usage);
    this.#bytes += description.bytes;
    if (this.#largestBytes !== undefined) this.#largestBytes = Math.max(this.#largestBytes, description.bytes);
    return usage;
  }

  #remove(file: number): void {
    const usage = this.#files.get(file);
    if (usage === undefined) return;
    this.#files.delete(file);
    this.#unused.delete(usage);
    this.#setGarbage(usage, 0);
    this.#bytes -= usage.description.bytes;
    if (usage.description.bytes === this.#largestBytes) this.#largestBytes = undefined;
  }

  #count({ references }: RunDescription, sign: 1 | -1, changed: Set<Usage>): void {
    for (const { file, values, bytes } of references) {
      const usage = this.#files.get(file);
      if (usage === undefined) continue;
      usage.values += sign * values;
      usage.bytes += sign * bytes;
      changed.add(usage);
    }
  }

  #setGarbage(usage: Usage, garbage: number): void {
    if (garbage === usage.garbage) return;
    this.#garbageBytes += garbage - usage.garbage;
    usage.garbage = garbage;
    if (garbage > 0) this.#withGarbage.add(usage);
    else this.#withGarbage.delete(usage);
    this.#emptiestFirst = undefined;
  }
}

/**
 * Returns the bytes that relocating the file would free. That is 0 if all values are live, because the other bytes are
 * only header and footer.
 */
function garbageOf({ description, values, bytes }: Usage): number {
  return values === 0 || values >= description.values ? 0 : Math.max(0, description.bytes - bytes);
}
