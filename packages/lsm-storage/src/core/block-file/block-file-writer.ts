/**
 * Writes a block file sequentially, through a buffer. The first write creates the file, so a writer that is never used
 * leaves no file.
 */

import { ByteWriter } from '../base/byte-writer.ts';
import type { BlockPointer, StoredBytes } from '../entries/versioned-entry.ts';
import { encodeFileHeader } from '../io/file-header.ts';
import type { Codec } from '../ports/codec.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';
import type { BlockFileName, RecordedFile } from './block-file.ts';
import { blockHeader, type BlockKind, storedBytes } from './block.ts';
import { encodeFooter, footerChecksum } from './file-footer.ts';

/** The size of one write. It amortises the system call, and encoding this much does not stall other work. */
const WRITE_BYTES = 256 * 1024;

export class BlockFileWriter {
  readonly #fileSystem: FileSystem;
  readonly #name: BlockFileName;
  readonly #codec: Codec;
  readonly #version: number | undefined;
  readonly #buffer: ByteWriter = new ByteWriter();
  #file: StorageFile | undefined;
  /** Bytes written to the file so far. The buffered bytes follow them. */
  #written = 0;

  constructor(fileSystem: FileSystem, name: BlockFileName, codec: Codec, version?: number) {
    this.#version = version;
    this.#fileSystem = fileSystem;
    this.#name = name;
    this.#codec = codec;
    this.#buffer.bytes(encodeFileHeader(name.kind, name.number, 0, version));
  }

  /** The offset of the next block in the file. */
  get position(): number {
    return this.#written + this.#buffer.length;
  }

  /** True if the caller should call `drain`. */
  get full(): boolean {
    return this.#buffer.length >= WRITE_BYTES;
  }

  /** Appends a block of these raw bytes, compressed if that is worthwhile. */
  append(kind: BlockKind, raw: Uint8Array): BlockPointer {
    return this.appendStored(kind, storedBytes(raw, this.#codec), raw.length);
  }

  /** Appends a block whose bytes are already encoded for the disk, so they are not compressed again. */
  appendStored(kind: BlockKind, stored: StoredBytes, rawLength: number): BlockPointer {
    const position = this.position;
    this.#buffer.bytes(blockHeader(kind, stored, rawLength, this.#name.number, position));
    this.#buffer.bytes(stored.bytes);
    return { position, storedLength: stored.bytes.length };
  }

  /** Writes the buffer out if it is full. Do not append until this resolves. */
  async drain(): Promise<void> {
    if (this.full) await this.#writeOut();
  }

  /** Writes the rest and the footer, and syncs the file. The caller must still sync the directory. */
  async finish(numbers: readonly number[]): Promise<RecordedFile> {
    const footer = encodeFooter(this.#name.kind, this.#name.number, this.position, numbers, this.#version);
    this.#buffer.bytes(footer);
    const file = await this.#writeOut();
    await file.sync();
    await file.close();
    return { bytes: this.#written, footerChecksum: footerChecksum(footer) };
  }

  /** Removes the file if it was created. Ignores failures, so that the caller reports the original error. */
  async abandon(): Promise<void> {
    if (this.#file === undefined) return;
    await this.#file.close().catch(ignored);
    // If this fails, the next open removes the file, because the manifest does not list it.
    await this.#fileSystem.remove(this.#name.path).catch(ignored);
  }

  async #writeOut(): Promise<StorageFile> {
    this.#file ??= await this.#fileSystem.open(this.#name.path, 'create');
    await this.#file.write(this.#written, [this.#buffer.view()]);
    this.#written += this.#buffer.length;
    this.#buffer.clear();
    return this.#file;
  }
}

function ignored(): void {
  // The caller reports the original error.
}
