/** Reads the commit log segments that a store has kept in a directory on disk. */

import { resolve } from 'node:path';
import { type BatchOperation, readLogFiles } from '../core/index.ts';
import { codecOf, type Compression } from './compression.ts';
import { NodeFileSystem } from './node-file-system.ts';

export interface ReadLogOptions {
  /** Skips the writes up to this sequence, such as a checkpoint's. Default 0. */
  readonly after?: number;
  /** The compression of the store; default `zstd`. */
  readonly compression?: Compression;
}

/** Reads a commit log that was kept; see {@link readLogFiles}. */
export function readLog(
  path: string,
  { after = 0, compression = 'zstd' }: ReadLogOptions = {},
): AsyncGenerator<BatchOperation[], void, undefined> {
  return readLogFiles(new NodeFileSystem(resolve(path)), codecOf(compression), after);
}
