/** Reads a block file: a header, consecutive blocks and a footer. Sorted runs and value files have this layout. */

import { CorruptionError } from '../base/errors.ts';
import type { BlockPointer } from '../entries/versioned-entry.ts';
import { checkFileHeader, FILE_HEADER_BYTES, type FileKind } from '../io/file-header.ts';
import { type DiskReader, unqueued } from '../io/read-queue.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';
import type { BlockWindow } from './block-window.ts';
import { BLOCK_HEADER_BYTES, type BlockKind, checkBlock, kindOf } from './block.ts';
import { footerBytes, footerChecksum, readFooter } from './file-footer.ts';

/** Identifies a block file and its expected layout. */
export interface BlockFileName {
  readonly path: string;
  readonly kind: FileKind;
  readonly number: number;
  /** How many numeric fields the footer of this kind of file has, besides the file number and the position. */
  readonly footerNumbers: number;
}

/** The facts that the manifest records about a file. */
export interface RecordedFile {
  readonly bytes: number;
  readonly footerChecksum: number;
}

/** The recorded facts and the footer of a file: enough to open the file without reading its header or footer. */
export interface KnownFile extends RecordedFile {
  /** The numeric fields of the file's footer. */
  readonly footer: readonly number[];
}

export class BlockFile {
  readonly path: string;
  readonly number: number;
  readonly bytes: number;
  /** The offset at which the blocks end and the footer begins. */
  readonly end: number;
  readonly footer: readonly number[];
  readonly footerChecksum: number;
  readonly file: StorageFile;
  /** The format version. `undefined` if the file was opened without reading its header. */
  readonly version: number | undefined;

  private constructor(
    file: StorageFile,
    number: number,
    { bytes, footerChecksum, footer }: KnownFile,
    version?: number,
  ) {
    this.version = version;
    this.file = file;
    this.path = file.path;
    this.number = number;
    this.bytes = bytes;
    this.end = bytes - footerBytes(footer.length);
    this.footer = footer;
    this.footerChecksum = footerChecksum;
  }

  /**
   * Opens the file and checks its header, size and footer against the manifest's record. Blocks are checked as they are
   * read. Without `recorded`, it accepts any complete file of that kind and number.
   */
  static async open(fileSystem: FileSystem, name: BlockFileName, recorded?: RecordedFile): Promise<BlockFile> {
    const file = await openNamed(fileSystem, name);
    try {
      return await BlockFile.#checked(file, name, recorded);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Opens a file whose header and footer may be damaged; blocks are checked as they are read. */
  static async openDamaged(fileSystem: FileSystem, name: BlockFileName, known: KnownFile): Promise<BlockFile> {
    return new BlockFile(await openNamed(fileSystem, name), name.number, known);
  }

  static async #checked(
    file: StorageFile,
    { path, kind, number, footerNumbers }: BlockFileName,
    recorded: RecordedFile | undefined,
  ): Promise<BlockFile> {
    const version = checkFileHeader(await file.read(0, FILE_HEADER_BYTES), kind, number, path);
    const size = await file.size();
    if (recorded !== undefined && size !== recorded.bytes) {
      const what = `the manifest recorded ${recorded.bytes} bytes, the file has ${size}`;
      throw new CorruptionError(path, Math.min(size, recorded.bytes), what);
    }
    const length = footerBytes(footerNumbers);
    if (size < FILE_HEADER_BYTES + length) throw new CorruptionError(path, size, 'the file ends before its footer');
    const bytes = await file.read(size - length, length);
    const footer = readFooter(bytes, number, size - length, path);
    const found = new BlockFile(file, number, { bytes: size, footerChecksum: footerChecksum(bytes), footer }, version);
    if (recorded !== undefined && found.footerChecksum !== recorded.footerChecksum) {
      throw new CorruptionError(path, found.end, 'this is not the file that the manifest recorded');
    }
    return found;
  }

  /** Checks the header, size and footer again. */
  async checkEnds(name: BlockFileName): Promise<void> {
    await BlockFile.#checked(this.file, name, this);
  }

  /** See {@link StorageFile.isQuick}. */
  get isQuick(): boolean {
    return this.file.isQuick?.() ?? false;
  }

  /** Reads and checks a whole block. The result may lie in `memory`, which must be large enough. */
  async read(
    kind: BlockKind,
    pointer: BlockPointer,
    memory?: Uint8Array,
    reader: DiskReader = unqueued,
  ): Promise<Uint8Array> {
    const bytes = this.bytesOf(pointer);
    return this.check(kind, pointer, await reader.read(this.file, pointer.position, bytes, memory));
  }

  /** Like `read`, but synchronous. */
  readSync(kind: BlockKind, pointer: BlockPointer, memory?: Uint8Array): Uint8Array {
    return this.check(kind, pointer, this.file.readSync(pointer.position, this.bytesOf(pointer), memory));
  }

  /** Like `readSync`, through a read-ahead window. The bytes are valid until this thread reads another block. */
  readThrough(window: BlockWindow, kind: BlockKind, pointer: BlockPointer): Uint8Array {
    return this.check(kind, pointer, window.read(this.file, pointer.position, this.bytesOf(pointer), this.end));
  }

  /** Returns the block if it matches the pointer and kind. Otherwise throws a `CorruptionError`. */
  check(kind: BlockKind, pointer: BlockPointer, block: Uint8Array): Uint8Array {
    checkBlock(block, pointer, this.number, this.path);
    if (kindOf(block) === kind) return block;
    throw new CorruptionError(this.path, pointer.position, `this is not a block of kind ${kind}`);
  }

  async close(): Promise<void> {
    await this.file.close();
  }

  /**
   * Returns the size of the whole block. Throws if the pointer leads outside the file, before memory is allocated for
   * it.
   */
  bytesOf({ position, storedLength }: BlockPointer): number {
    const bytes = BLOCK_HEADER_BYTES + storedLength;
    if (position >= FILE_HEADER_BYTES && position + bytes <= this.end) return bytes;
    throw new CorruptionError(this.path, position, `a block of ${storedLength} bytes would lie outside the file`);
  }
}

async function openNamed(fileSystem: FileSystem, { path }: BlockFileName): Promise<StorageFile> {
  if (await fileSystem.exists(path)) return fileSystem.open(path, 'read');
  throw new CorruptionError(path, 0, 'the manifest names this file, but it is missing');
}
