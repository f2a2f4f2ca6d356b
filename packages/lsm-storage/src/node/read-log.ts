/** Reads the commit log segments that a store has kept in a directory on disk. */

import { resolve } from 'node:path';
import { checkedNumber, checkOptions, checkPath } from '../core/base/check-arguments.ts';
import { type BatchOperation, readLogFiles } from '../core/index.ts';
import { codecOf, type Compression } from './compression.ts';
import { NodeFileSystem } from './node-file-system.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

export interface ReadLogOptions {
  /** Skips the writes up to this sequence, such as a checkpoint's. Default 0. */
  readonly after?: number;
  /** The compression of the store; default `zstd`. */
  readonly compression?: Compression;
}

/** Reads a commit log that was kept; see {@link readLogFiles}. */
export function readLog(path: string, options: ReadLogOptions = {}): AsyncGenerator<BatchOperation[], void, undefined> {
  checkPath('the path', path);
  checkOptions(options);
  warnOfUnknownOptions(options, ['after', 'compression']);
  const { compression = 'zstd' } = options;
  const after = checkedNumber('after', options.after ?? 0);
  return readLogFiles(new NodeFileSystem(resolve(path)), codecOf(compression), after);
}
