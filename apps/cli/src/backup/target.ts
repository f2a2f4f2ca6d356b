/** A target stores backups: a folder, or a bucket. */
import { FolderTarget } from './folder-target.ts';
import { S3Target } from './s3-target.ts';

export interface FileRange {
  /** Fewer than requested only at the end of the file. */
  readonly bytes: Uint8Array;
  /** The size of the whole file. */
  readonly fileBytes: number;
}

export interface Target {
  /** As the user named it. */
  readonly name: string;
  /** An empty path for a file that is to be kept. */
  newFile(): Promise<string>;
  /** Names of the files in this folder of the target; the target itself is the folder ''. */
  list(folder: string): Promise<readonly string[]>;
  /** Keeps the file under this name, as a whole or not at all. It is gone from its path afterwards, also after a failure. */
  keep(file: string, name: string): Promise<void>;
  /** Returns a file as text. @throws StorageError NOT_FOUND, or IO_ERROR if only this file cannot be read */
  read(name: string): Promise<string>;
  /** Reads a file, and returns its SHA-256 in hexadecimal digits; undefined if it is missing, or only this file cannot be read. */
  digest(name: string, stopped?: AbortSignal): Promise<string | undefined>;
  /**
   * Makes a stored file readable at `path`. It may use a link, which dangles if the file is missing. @throws
   * StorageError NOT_FOUND, IO_ERROR
   */
  fetch(name: string, path: string): Promise<void>;
  /** Reads a part of a file. Only targets whose `fetch` must download have it. @throws StorageError NOT_FOUND, IO_ERROR */
  readRange?(name: string, position: number, length: number): Promise<FileRange>;
  remove(name: string): Promise<void>;
  close(): Promise<void>;
}

/** The options that all commands of backups have. */
export interface TargetOptions {
  readonly 'aws-credentials'?: boolean;
}

/** @throws CommandError */
export async function openTarget(name: string, options: TargetOptions = {}): Promise<Target> {
  return name.startsWith('s3:')
    ? S3Target.open(name, { findsCredentials: options['aws-credentials'] === true })
    : new FolderTarget(name);
}
