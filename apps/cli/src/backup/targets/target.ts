/** A target stores backups: a folder, or a bucket. */
import { findUrlAsPath } from '@kv/member-host/internal';
import { usageError } from '../../terminal/command-error.ts';
import { warn } from '../../terminal/say.ts';
import { FolderTarget } from './folder-target.ts';
import type { Pace } from './pace.ts';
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
  /** True if `fetch` and `keep` copy nothing, so that files need no temporary space. */
  readonly isLocal: boolean;
  /** An empty path for a file that is to be kept. */
  newFile(): Promise<string>;
  /** Names of the files in this folder of the target; the target itself is the folder ''. */
  list(folder: string): Promise<readonly string[]>;
  /** Keeps the file under this name, as a whole or not at all. It is gone from its path afterwards, also after a failure. */
  keep(file: string, name: string, stopped?: AbortSignal): Promise<void>;
  /** Returns a file as text. @throws StorageError NOT_FOUND, or IO_ERROR if only this file cannot be read */
  read(name: string): Promise<string>;
  /**
   * Reads a file, and returns its SHA-256 in hexadecimal digits.
   * @throws StorageError NOT_FOUND, or IO_ERROR if only this file cannot be read. Its cause is the error of the bucket or disk.
   */
  digest(name: string, stopped?: AbortSignal, pace?: Pace): Promise<string>;
  /**
   * Makes a stored file readable at `path`. It may use a link, which dangles if the file is missing. @throws
   * StorageError NOT_FOUND, IO_ERROR
   */
  fetch(name: string, path: string): Promise<void>;
  /** Reads a part of a file. @throws StorageError NOT_FOUND, IO_ERROR */
  readRange(name: string, position: number, length: number, stopped?: AbortSignal): Promise<FileRange>;
  remove(name: string): Promise<void>;
  close(): Promise<void>;
}

/** The options that all commands of backups have. */
export interface TargetOptions {
  readonly 'aws-credentials'?: boolean;
}

/**
 * @param use earlier releases wrote to a local directory for a URL other than `s3://`. Such a directory can only be read.
 * @throws CommandError
 */
export async function openTarget(
  name: string,
  options: TargetOptions = {},
  use: 'read' | 'write' = 'read',
): Promise<Target> {
  if (name.startsWith('s3:')) return S3Target.open(name, { findsCredentials: options['aws-credentials'] === true });
  const url = findUrlAsPath(name);
  if (url === undefined) return new FolderTarget(name);
  const refusal = `backups are in a directory or in s3://BUCKET/FOLDER, but got a URL (${url.scheme}://…): ${wayTo(url.scheme)}`;
  if (url.existing === undefined) throw usageError(refusal);
  const found = `the earlier backups to this URL are only on this machine, in ${url.existing}`;
  if (use === 'write') throw usageError(`${refusal}\n${found}`);
  warn(found);
  return new FolderTarget(url.existing);
}

/** The S3 endpoints of the providers whose tools write these schemes. */
const endpoints = new Map([
  ['gs', 'https://storage.googleapis.com'],
  ['gcs', 'https://storage.googleapis.com'],
  ['r2', 'https://ACCOUNT.r2.cloudflarestorage.com'],
  ['b2', 'https://s3.REGION.backblazeb2.com'],
]);

function wayTo(written: string): string {
  const scheme = written.toLowerCase();
  if (/^s3[an]?$/.test(scheme)) return 'write s3://, in lowercase';
  if (scheme === 'file') return 'write only its path';
  const endpoint = endpoints.get(scheme);
  if (endpoint !== undefined)
    return `write s3://, set AWS_ENDPOINT_URL=${endpoint}, and use the provider's keys for S3`;
  const compatible = 'write s3://, and set AWS_ENDPOINT_URL to the S3 endpoint of the service, without the bucket';
  return /^https?$/.test(scheme) ? compatible : `mount the storage as a directory, or ${compatible}`;
}
