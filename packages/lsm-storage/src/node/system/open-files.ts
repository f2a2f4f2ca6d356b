/**
 * The files that are open for reading. A store has one for each flush whose values still count, but a process may have only
 * so many descriptors: of the files that were not read lately they are closed, and the next read opens them again.
 */

import { closeSync, openSync, readFileSync } from 'node:fs';
import type { FileCalls } from './file-calls.ts';
import { isOutOfDescriptors } from './file-errors.ts';

/** What an open file reads and writes through. */
export interface Descriptor {
  /** Whether the descriptor is open already, so that `now` need not open it. */
  readonly isOpen: boolean;
  /** For a call that is over when it returns. */
  readonly now: number;
  /** For a call that takes longer: the descriptor stays the file's own until it has ended. */
  during<T>(call: (descriptor: number) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** One that is kept from the opening of the file to its closing. */
export class KeptDescriptor implements Descriptor {
  readonly isOpen: boolean = true;
  readonly now: number;
  readonly #calls: FileCalls;

  constructor(descriptor: number, calls: FileCalls) {
    this.now = descriptor;
    this.#calls = calls;
  }

  during<T>(call: (descriptor: number) => Promise<T>): Promise<T> {
    return call(this.now);
  }

  close(): Promise<void> {
    return this.#calls.close(this.now);
  }
}

/** So many descriptors are taken without asking how many the process may have. */
const LEAST_FILES = 32;
/** Of what the process may have, each thread takes one part: the others are for its connections. */
const PARTS_OF_LIMIT = 8;
/** Where the system does not tell. */
const USUAL_LIMIT = 1024;

/** In place of a descriptor: the file is not open at the moment. */
const NONE = -1;

export class OpenFiles {
  readonly #most: number;
  #limit: number | undefined;
  /** The files whose descriptor may be closed. A file goes to the end when it is opened or spared. */
  readonly #open: Set<ReadableFile> = new Set();
  /** The files that the next read must open. */
  readonly #closed: Set<ReadableFile> = new Set();
  /** Descriptors that are being opened. */
  #opening = 0;
  /** Reads that wait until others have ended. */
  readonly #waiting: (() => void)[] = [];

  /** `most`: of the descriptors that are kept; fewer where the process may have few. */
  constructor(most: number) {
    this.#most = most;
  }

  async open(path: string, calls: FileCalls): Promise<ReadableFile> {
    const file = new ReadableFile(path, calls, this);
    try {
      await file.during(async () => undefined);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Carries out a call that takes a descriptor. If the process has none left, those of idle files are given up for it. */
  async makingWay<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      if (!isOutOfDescriptors(error) || !this.#closeIdle()) throw error;
      return call();
    }
  }

  /** To be called before a name goes: files that are open under it stay open, since no read could open them again. */
  async keep(path: string): Promise<void> {
    for (const file of [...this.#open, ...this.#closed]) {
      if (file.path === path) await file.during(async () => void this.#open.delete(file));
    }
  }

  /** Opens a file within the call, one too many if all others are being read. */
  openNow(file: ReadableFile): void {
    this.#makeRoom();
    try {
      this.#opened(file, openSync(file.path, 'r'));
    } catch (error) {
      if (!isOutOfDescriptors(error) || !this.#closeIdle()) throw error;
      this.#opened(file, openSync(file.path, 'r'));
    }
  }

  /** Opens a file off the calling thread, once there is room for its descriptor. */
  async openSoon(file: ReadableFile): Promise<void> {
    while (!this.#makeRoom()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#opening++;
    try {
      const descriptor = await this.makingWay(() => file.calls.open(file.path, 'r'));
      // A read within a call may have been quicker.
      if (file.descriptor === NONE) this.#opened(file, descriptor);
      else closeSync(descriptor);
    } finally {
      this.#opening--;
    }
  }

  /** A read has ended: one that waits may look for room again. */
  ended(): void {
    this.#waiting.shift()?.();
  }

  forget(file: ReadableFile): void {
    this.#open.delete(file);
    this.#closed.delete(file);
  }

  #opened(file: ReadableFile, descriptor: number): void {
    file.descriptor = descriptor;
    this.#closed.delete(file);
    this.#open.add(file);
  }

  /** Closes files until there is room for one more; false: too many are being read. */
  #makeRoom(): boolean {
    if (this.#open.size + this.#opening < Math.min(this.#most, LEAST_FILES)) return true;
    this.#limit ??= Math.min(this.#most, Math.max(LEAST_FILES, Math.floor(processLimit() / PARTS_OF_LIMIT)));
    // A file that was read since it was looked at last is spared once, so all may have to be looked at twice.
    let looks = 2 * this.#open.size;
    for (const file of this.#open) {
      if (this.#open.size + this.#opening < this.#limit || looks-- === 0) break;
      if (file.readers === 0 && !file.wasRead) this.#close(file);
      else this.#spare(file);
    }
    return this.#open.size + this.#opening < this.#limit;
  }

  /** The iteration of a set comes to what is added meanwhile, so also to this one again. */
  #spare(file: ReadableFile): void {
    file.wasRead = false;
    this.#open.delete(file);
    this.#open.add(file);
  }

  /** False: there was none. */
  #closeIdle(): boolean {
    const idle = [...this.#open].filter(({ readers }) => readers === 0);
    for (const file of idle) this.#close(file);
    return idle.length > 0;
  }

  #close(file: ReadableFile): void {
    closeSync(file.descriptor);
    file.descriptor = NONE;
    this.#open.delete(file);
    this.#closed.add(file);
  }
}

/** An open file whose descriptor comes and goes. */
class ReadableFile implements Descriptor {
  readonly path: string;
  readonly calls: FileCalls;
  descriptor: number = NONE;
  /** Reads that have begun and not ended. */
  readers = 0;
  wasRead = false;
  readonly #files: OpenFiles;
  #opening: Promise<void> | undefined;

  constructor(path: string, calls: FileCalls, files: OpenFiles) {
    this.path = path;
    this.calls = calls;
    this.#files = files;
  }

  get isOpen(): boolean {
    return this.descriptor !== NONE;
  }

  get now(): number {
    this.wasRead = true;
    if (!this.isOpen) this.#files.openNow(this);
    return this.descriptor;
  }

  async during<T>(call: (descriptor: number) => Promise<T>): Promise<T> {
    this.readers++;
    try {
      while (this.descriptor === NONE) await (this.#opening ??= this.#open());
      this.wasRead = true;
      return await call(this.descriptor);
    } finally {
      this.readers--;
      this.#files.ended();
    }
  }

  async close(): Promise<void> {
    this.#files.forget(this);
    if (this.descriptor !== NONE) await this.calls.close(this.descriptor);
  }

  async #open(): Promise<void> {
    try {
      await this.#files.openSoon(this);
    } finally {
      this.#opening = undefined;
    }
  }
}

/** How many descriptors the process may have. */
function processLimit(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? USUAL_LIMIT);
  } catch {
    return USUAL_LIMIT;
  }
}
