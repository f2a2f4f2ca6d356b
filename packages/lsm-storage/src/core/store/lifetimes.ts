/**
 * Detects when no retained version contains a part (a memtable or a file) any more, so that the part can be freed. A part is in
 * consecutive versions. So a removed part is listed only with the newest retained version that contains it, and no version needs a list
 * of all its parts.
 */

import { groupIntoRuns } from '../manifest/run-outline.ts';
import { Memtable } from '../memtable/memtable.ts';
import { SortedRun } from '../sorted-run/sorted-run.ts';
import { ValueFile } from '../value-file/value-file.ts';
import type { StoreFile } from './live-files.ts';

export type StorePart = Memtable | StoreFile;

interface HeldVersion {
  readonly number: number;
  /** The parts that no newer held version contains. */
  readonly obsolete: StorePart[];
}

export class Lifetimes {
  /** For each part that is still in use, the number of the first version that contained it. */
  readonly #since: Map<StorePart, number> = new Map();
  /** The held versions, oldest first. */
  readonly #versions: HeldVersion[] = [];
  readonly #unheld: (part: StorePart) => void;
  #nextNumber = 0;
  #obsoleteBytes = 0;

  constructor(unheld: (part: StorePart) => void) {
    this.#unheld = unheld;
  }

  /** All parts that are in any version. */
  parts(): StorePart[] {
    return [...this.#since.keys()];
  }

  /** The size of the files that only older versions contain. */
  get obsoleteBytes(): number {
    return this.#obsoleteBytes;
  }

  isHeld(part: StorePart): boolean {
    return this.#since.has(part);
  }

  /**
   * Begins a version that differs by these parts from the previous one, which must still be held. Returns the function
   * that ends it.
   */
  begin(added: readonly StorePart[], removed: readonly StorePart[]): () => void {
    for (const part of removed) {
      (this.#versions.at(-1) as HeldVersion).obsolete.push(part);
      this.#obsoleteBytes += bytesOnDisk(part);
    }
    const version: HeldVersion = { number: this.#nextNumber++, obsolete: [] };
    for (const part of added) this.#since.set(part, version.number);
    this.#versions.push(version);
    return () => this.#end(version);
  }

  #end(version: HeldVersion): void {
    const index = this.#versions.indexOf(version);
    if (index < 0) return;
    this.#versions.splice(index, 1);
    const older = this.#versions[index - 1];
    const unheld: StorePart[] = [];
    for (const part of version.obsolete) {
      if (older !== undefined && older.number >= (this.#since.get(part) as number)) older.obsolete.push(part);
      else unheld.push(part);
    }
    for (const part of inOrderOfRemoval(unheld)) {
      this.#since.delete(part);
      this.#obsoleteBytes -= bytesOnDisk(part);
      this.#unheld(part);
    }
  }
}

function bytesOnDisk(part: StorePart): number {
  return part instanceof Memtable ? 0 : part.description.bytes;
}

/** Puts older run files first. Otherwise a crash could leave an entry without its newer tombstone, and a repair would restore the key. */
function inOrderOfRemoval(parts: readonly StorePart[]): StorePart[] {
  return [
    ...parts.filter((part) => part instanceof Memtable),
    ...groupIntoRuns(parts.filter((part) => part instanceof SortedRun))
      .flat()
      .reverse(),
    ...parts.filter((part) => part instanceof ValueFile),
  ];
}
