/** The dependencies that the engine takes from outside. */

import type { StorageClock } from './clock.ts';
import type { Codec } from './codec.ts';
import type { FileSystem } from './file-system.ts';
import type { Jobs } from './jobs.ts';
import type { Manifest } from './manifest.ts';

export interface StoragePorts {
  /** Its root is the engine's directory. */
  readonly fileSystem: FileSystem;
  /** The engine closes it, also when opening fails. */
  readonly manifest: Manifest;
  readonly jobs: Jobs;
  readonly codec: Codec;
  readonly clock: StorageClock;
  /**
   * Returns the free space of the disk. A step of garbage collection relocates at most a third of it. Without this
   * function, or if it throws, the engine takes smaller steps only after one has filled the disk.
   */
  readonly freeBytes?: (() => number) | undefined;
}

/** The ports needed to read and write runs and value files. */
export type FilePorts = Pick<StoragePorts, 'fileSystem' | 'codec'>;
