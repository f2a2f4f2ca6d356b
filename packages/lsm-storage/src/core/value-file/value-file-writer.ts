/** Writes a value file: one block for each value, in the order of adding. */

import { BlockFileWriter } from '../block-file/block-file-writer.ts';
import { storedBytes } from '../block-file/block.ts';
import type { PackedValue, ValuePointer } from '../entries/versioned-entry.ts';
import type { Codec } from '../ports/codec.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { ValueFileDescription } from '../ports/manifest.ts';
import { valueFile } from './value-file.ts';

/** After an incompressible value, at most this many values that look random are stored without trying to compress them. */
const MAX_SKIPPED = 32;
const SAMPLES = 256;
/**
 * A sample with at least this many distinct bytes looks random. Random data gives 162, give or take 5, and data with an eighth of zeros
 * gives 149.
 */
const MIN_DIFFERENT = 150;

export class ValueFileWriter {
  readonly #number: number;
  readonly #file: BlockFileWriter;
  readonly #codec: Codec;
  #values = 0;
  #skipsLeft = 0;

  /** The file is created by the first write. */
  constructor(fileSystem: FileSystem, codec: Codec, number: number) {
    this.#number = number;
    this.#codec = codec;
    this.#file = new BlockFileWriter(fileSystem, valueFile(number), codec);
  }

  /** Bytes of the file so far. */
  get bytes(): number {
    return this.#values === 0 ? 0 : this.#file.position;
  }

  /** True if the write buffer is full, so the caller should call `drain`. */
  get full(): boolean {
    return this.#file.full;
  }

  /** Adds a value, compressed if that is worthwhile. */
  append(value: Uint8Array): ValuePointer {
    // Skip compression if the last attempt failed and this value looks random too. Incompressible values such as photographs tend to
    // come in series, and trying to compress one costs more than writing it.
    const skips = this.#skipsLeft > 0 && looksRandom(value);
    const stored = skips ? { bytes: value, codec: 0 } : storedBytes(value, this.#codec);
    if (skips) this.#skipsLeft--;
    else this.#skipsLeft = stored.codec === 0 ? MAX_SKIPPED : 0;
    this.#values++;
    return { file: this.#number, ...this.#file.appendStored('value', stored, value.length), rawLength: value.length };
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

const seen: Uint8Array = new Uint8Array(256);

/**
 * Guesses from a sample of its bytes whether a value is incompressible. It cannot detect repeated random parts, so it is used only
 * after an earlier value failed to compress.
 */
function looksRandom(value: Uint8Array): boolean {
  seen.fill(0);
  let different = 0;
  for (let sample = 0; sample < SAMPLES; sample++) {
    const byte = value[Math.floor((sample * value.length) / SAMPLES)] ?? 0;
    different += 1 - (seen[byte] as number);
    seen[byte] = 1;
  }
  return different >= MIN_DIFFERENT;
}
