/** Writes a value file: one block for each value, in the order of adding. */

import { BlockFileWriter } from '../block-file/block-file-writer.ts';
import type { PackedValue, ValuePointer } from '../entries/versioned-entry.ts';
import type { Codec } from '../ports/codec.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { ValueFileDescription } from '../ports/manifest.ts';
import { valueFile } from './value-file.ts';

export class ValueFileWriter {
  readonly #number: number;
  readonly #file: BlockFileWriter;
  #values = 0;

  /** The file is created by the first write. */
  constructor(fileSystem: FileSystem, codec: Codec, number: number) {
    this.#number = number;
    this.#file = new BlockFileWriter(fileSystem, valueFile(number), codec);
  }

  /** Bytes of the file so far. */
  get bytes(): number {
    return this.#values === 0 ? 0 : this.#file.position;
  }

  /** True if the caller should call `drain`. */
  get full(): boolean {
    return this.#file.full;
  }

  /** Adds a value, compressed if that is worthwhile. */
  append(value: Uint8Array): ValuePointer {
    this.#values++;
    return { file: this.#number, ...this.#file.append('value', value), rawLength: value.length };
  }

  /** Adds a value that is already in its stored form. */
  appendPacked(value: PackedValue): ValuePointer {
    const { rawLength } = value;
    this.#values++;
    return { file: this.#number, ...this.#file.appendStored('value', value, rawLength), rawLength };
  }

  /** Writes the buffer out if it is full. Do not append until this resolves. */
  async drain(): Promise<void> {
    await this.#file.drain();
  }

  /** Syncs the file, but not its directory. Without values, it creates no file and returns `undefined`. */
  async finish(): Promise<ValueFileDescription | undefined> {
    if (this.#values === 0) return undefined;
    const { bytes, footerChecksum } = await this.#file.finish([this.#values]);
    return { number: this.#number, bytes, values: this.#values, footerChecksum };
  }

  /** Removes the file, if it was created. */
  async abandon(): Promise<void> {
    await this.#file.abandon();
  }
}
