/**
 * Stores backups in S3 or a compatible service: `s3://BUCKET/FOLDER`. All settings come from the environment. The
 * client's own search for credentials is off unless the user asks for it, because it may contact the metadata addresses
 * of a cloud.
 */
import { createHash, randomUUID } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { open, readFile, rm, stat } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { dirname } from 'node:path/posix';
import { addAbortSignal, type Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { StorageError } from '@kv/lsm-storage';
import type * as S3 from '@aws-sdk/client-s3';
import { CommandError } from '../../terminal/command-error.ts';
import { digestOf, digestOfFile } from './digest.ts';
import { inParallel, SharedBytes } from './in-parallel.ts';
import type { Pace } from './pace.ts';
import type { FileRange, Target } from './target.ts';
import { isOutOfSpace, makeTemporaryFolder, type TemporaryFolder } from './temporary-folder.ts';
import { UploadWindow } from './upload-window.ts';

type Library = typeof S3;

/** The client is an optional dependency: users who keep backups in S3 install it. @throws CommandError */
export function loadLibrary(): Library {
  try {
    return createRequire(import.meta.url)('@aws-sdk/client-s3') as Library;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw cause;
    throw new CommandError(
      'the client for S3 is not installed: install @aws-sdk/client-s3 as you installed kv, with npm install or npm install --global',
      'S3_NOT_SET_UP',
    );
  }
}

/**
 * Larger files are sent in parts. Each part is held in memory, because the client does not retry a body that it streams
 * from a file.
 */
const partBytes = 16 * 1024 * 1024;
const maxParts = 10_000;
/** The memory for all uploads in flight, however many nodes there are. */
const uploadMemoryBytes = 12 * partBytes;

export interface S3Options {
  /** Lets the client search for credentials and region, and renew credentials that expire. */
  readonly findsCredentials?: boolean;
  /** Settings of the client in addition to those from the environment. */
  readonly client?: S3.S3ClientConfig;
  /** The pause before each retry. A short outage or a `SlowDown` must not waste hours of work. */
  readonly pausesMs?: readonly number[];
}

export class S3Target implements Target {
  readonly name: string;
  readonly isLocal = false;
  readonly #library: Library;
  readonly #client: S3.S3Client;
  readonly #bucket: string;
  /** Empty, or with a slash at the end. */
  readonly #prefix: string;
  readonly #scratch: TemporaryFolder;
  readonly #pausesMs: readonly number[];
  readonly #uploadMemory = new SharedBytes(uploadMemoryBytes);
  /** By folder, so each node has its own. */
  readonly #windows = new Map<string, UploadWindow>();
  /** The last file that was downloaded. */
  #readable: string | undefined;
  /** The last two files at the top of the target. They stand in for `#readable` if the first download fails. */
  #listed: readonly string[] = [];
  /** The files of which a part could not be read. A restore would otherwise ask again for each value. */
  readonly #unreadable = new Map<string, StorageError>();

  private constructor(
    name: string,
    library: Library,
    scratch: TemporaryFolder,
    { client = {}, pausesMs = [1000, 5000, 25_000] }: S3Options,
  ) {
    const [, bucket = '', folder = ''] = form.exec(name) ?? [];
    this.name = name;
    this.#library = library;
    this.#client = new library.S3Client(client);
    this.#pausesMs = pausesMs;
    this.#bucket = bucket;
    this.#prefix = folder === '' ? '' : `${folder}/`;
    this.#scratch = scratch;
  }

  /** @throws CommandError */
  static async open(name: string, options: S3Options = {}): Promise<S3Target> {
    if (!form.test(name)) throw new CommandError(`storage is named like s3://BUCKET/FOLDER, got ${name}`, 'USAGE');
    const keys = options.findsCredentials === true ? {} : keysIn(process.env);
    const client = { ...settingsIn(process.env), ...keys, ...options.client };
    const target = new S3Target(name, loadLibrary(), await makeTemporaryFolder(), { ...options, client });
    const { region, credentials } = target.#client.config;
    try {
      // Otherwise the first request would fail only after all its retries.
      await region();
      await credentials();
      return target;
    } catch (cause) {
      await target.close();
      const found = `the AWS client finds no region or no credentials: ${(cause as Error).message}`;
      throw new CommandError(found, 'S3_NOT_SET_UP', { cause });
    }
  }

  async newFile(): Promise<string> {
    return join(this.#scratch.path, randomUUID());
  }

  async list(folder: string): Promise<readonly string[]> {
    const prefix = this.#prefix + (folder === '' ? '' : `${folder}/`);
    const asked = { Bucket: this.#bucket, Prefix: prefix, Delimiter: '/' };
    const names: string[] = [];
    // The client's paginator cannot repeat one page, and writes its position into its input.
    for (let ContinuationToken: string | undefined; ; ) {
      const next = { ...asked, ContinuationToken };
      const page = await this.#withRetries(() => this.#client.send(new this.#library.ListObjectsV2Command(next)));
      names.push(...(page.Contents ?? []).map(({ Key = '' }) => Key.slice(prefix.length)));
      ContinuationToken = page.NextContinuationToken;
      if (ContinuationToken) continue;
      if (folder === '') this.#listed = names.slice(-2).reverse();
      if (page.IsTruncated !== true) return names;
      throw new CommandError(
        `${this.name} lists only a part of its files: it must support ListObjectsV2`,
        'S3_NOT_SET_UP',
      );
    }
  }

  async keep(file: string, name: string, stopped?: AbortSignal): Promise<void> {
    try {
      const { size } = await stat(file);
      if (size > partBytes) return await this.#keepInParts(file, size, name, stopped);
      await this.#upload(name, size, stopped, async () => {
        const put = { ...this.#object(name), ...bodyOf(await readFile(file)) };
        return () => this.#client.send(new this.#library.PutObjectCommand(put), stopped && { abortSignal: stopped });
      });
    } finally {
      await rm(file, { force: true });
    }
  }

  read(name: string): Promise<string> {
    return this.#download(name, text);
  }

  fetch(name: string, path: string): Promise<void> {
    return this.#download(name, (body) => pipeline(body, createWriteStream(path)));
  }

  async readRange(name: string, position: number, length: number, stopped?: AbortSignal): Promise<FileRange> {
    const read = async (body: Readable, contentRange: string | undefined): Promise<FileRange> => {
      const bytes = Buffer.concat((await body.toArray()) as Buffer[]);
      if (contentRange !== undefined) return { bytes, fileBytes: Number(contentRange.split('/')[1]) };
      // HTTP allows a server to ignore the range.
      return { bytes: bytes.subarray(position, position + length), fileBytes: bytes.length };
    };
    const known = this.#unreadable.get(name);
    if (known !== undefined) throw known;
    try {
      return await this.#download(name, read, stopped, `bytes=${position}-${position + length - 1}`);
    } catch (cause) {
      if (cause instanceof StorageError && cause.code === 'IO_ERROR') this.#unreadable.set(name, cause);
      if ((cause as Partial<S3.S3ServiceException>).$metadata?.httpStatusCode !== 416) throw cause;
      throw new StorageError('CORRUPTION', `${name} has no byte at offset ${position}`, { cause });
    }
  }

  digest(name: string, stopped?: AbortSignal, pace?: Pace): Promise<string> {
    return this.#download(name, (body) => digestOf(body, pace), stopped);
  }

  async remove(name: string): Promise<void> {
    await this.#withRetries(() => this.#client.send(new this.#library.DeleteObjectCommand(this.#object(name))));
  }

  async close(): Promise<void> {
    this.#client.destroy();
    await this.#scratch.remove();
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  /** Repeats a request after failures that may pass. The client itself gives up within a second or two. */
  #withRetries<Result>(request: () => Promise<Result>, stopped?: AbortSignal): Promise<Result> {
    return request().catch((error: unknown) => this.#retry(error, request, stopped));
  }

  async #retry<Result>(
    error: unknown,
    request: () => Promise<Result>,
    stopped: AbortSignal | undefined,
    [pauseMs, ...laterMs]: readonly number[] = this.#pausesMs,
  ): Promise<Result> {
    stopped?.throwIfAborted();
    if (pauseMs === undefined || isOutOfSpace(error) || isFinal(error as Partial<S3.S3ServiceException>)) throw error;
    await pause(pauseMs, undefined, { signal: stopped }).catch(() => stopped?.throwIfAborted());
    return request().catch((next: unknown) => this.#retry(next, request, stopped, laterMs));
  }

  /** @param prepare reads the body, and returns the request that sends it */
  #upload<Result>(
    name: string,
    bytes: number,
    stopped: AbortSignal | undefined,
    prepare: () => Promise<() => Promise<Result>>,
  ): Promise<Result> {
    const window = this.#windows.get(dirname(name)) ?? new UploadWindow(partBytes, uploadMemoryBytes);
    this.#windows.set(dirname(name), window);
    return window.run(bytes, this.#uploadMemory, async () => {
      stopped?.throwIfAborted();
      const send = await prepare();
      return { send, retry: (error) => this.#retry(error, send, stopped) };
    });
  }

  /** Begins again if the body is cut off. @throws StorageError NOT_FOUND, or IO_ERROR if the bucket refuses only this file */
  async #download<Result>(
    name: string,
    use: (body: Readable, contentRange: string | undefined) => Promise<Result>,
    stopped?: AbortSignal,
    range?: string,
  ): Promise<Result> {
    const { GetObjectCommand, NoSuchKey } = this.#library;
    const get = async (): Promise<Result> => {
      const request = new GetObjectCommand({ ...this.#object(name), Range: range });
      const response = await this.#client.send(request, stopped && { abortSignal: stopped });
      const body = response.Body as Readable;
      const result = await use(stopped ? addAbortSignal(stopped, body) : body, response.ContentRange);
      this.#readable = name;
      return result;
    };
    try {
      return await this.#withRetries(get, stopped).catch(async (error: Error) => {
        if (isArchived(error) || !isRefusal(error) || !(await this.#servesAnother(name))) throw error;
        // An outage may have ended just now.
        return get().catch((again: Error) => Promise.reject(isRefusal(again) ? this.#cannotRead(name, again) : again));
      });
    } catch (cause) {
      if (cause instanceof NoSuchKey) throw new StorageError('NOT_FOUND', `${name} is not in ${this.name}`, { cause });
      throw isArchived(cause as Error) ? this.#cannotRead(name, cause as Error) : cause;
    }
  }

  /** Tells a fault of one object from one of the bucket or the credentials, which must not count as corruption. */
  async #servesAnother(name: string): Promise<boolean> {
    const other = [this.#readable, ...this.#listed].find((each) => each && each !== name);
    if (other === undefined) return false;
    const request = new this.#library.GetObjectCommand({ ...this.#object(other), Range: 'bytes=0-0' });
    const response = await this.#client.send(request).catch(() => undefined);
    (response?.Body as Readable | undefined)?.destroy();
    return response !== undefined;
  }

  #cannotRead(name: string, cause: Error): StorageError {
    const message = `${name} in ${this.name} cannot be read (${cause.name}: ${cause.message})`;
    return new StorageError('IO_ERROR', message, { cause });
  }

  /** Uploads a large file in parts. The object exists only after the last request. */
  async #keepInParts(path: string, size: number, name: string, stopped: AbortSignal | undefined): Promise<void> {
    const object = this.#object(name);
    const {
      CreateMultipartUploadCommand,
      UploadPartCommand,
      CompleteMultipartUploadCommand,
      AbortMultipartUploadCommand,
    } = this.#library;
    const { UploadId } = await this.#withRetries(() => this.#client.send(new CreateMultipartUploadCommand(object)));
    const upload = { ...object, UploadId };
    const file = await open(path);
    const most = Math.max(partBytes, Math.ceil(size / maxParts));
    try {
      const numbers = Array.from({ length: Math.ceil(size / most) }, (_, index) => index + 1);
      const Parts = await inParallel(numbers, async (PartNumber) => {
        const position = (PartNumber - 1) * most;
        const length = Math.min(most, size - position);
        const { ETag } = await this.#upload(name, length, stopped, async () => {
          const { buffer: memory, bytesRead } = await file.read(Buffer.alloc(length), { position });
          const part = { ...upload, PartNumber, ...bodyOf(memory.subarray(0, bytesRead)) };
          return () => this.#client.send(new UploadPartCommand(part), stopped && { abortSignal: stopped });
        });
        return { PartNumber, ETag };
      });
      const complete = { ...upload, MultipartUpload: { Parts } };
      await this.#withRetries(() => this.#client.send(new CompleteMultipartUploadCommand(complete)));
    } catch (error) {
      // If the answer to the last request was lost, its repetition finds the upload gone and the object there.
      const stored =
        (error as Error).name === 'NoSuchUpload' ? await this.digest(name).catch(() => undefined) : undefined;
      if (stored !== undefined && stored === (await digestOfFile(path))) return;
      await this.#client.send(new AbortMultipartUploadCommand(upload)).catch(() => undefined);
      throw error;
    } finally {
      await file.close();
    }
  }
}

/** Buckets with Object Lock refuse uploads without a checksum, and every service knows MD5. */
function bodyOf(Body: Buffer): { Body: Buffer; ContentLength: number; ContentMD5: string } {
  return { Body, ContentLength: Body.length, ContentMD5: createHash('md5').update(Body).digest('base64') };
}

/** True if the storage has refused the request itself, for example for wrong keys or a missing bucket. */
function isFinal({ name = '', $metadata }: Partial<S3.S3ServiceException>): boolean {
  const status = $metadata?.httpStatusCode ?? 0;
  const mayPass = [408, 429].includes(status) || ['RequestTimeout', 'BadDigest', 'OperationAborted'].includes(name);
  return status >= 300 && status < 500 && !mayPass;
}

/** True if the storage has answered with an error, other than that the object or the range does not exist. */
function isRefusal({ $metadata }: Partial<S3.S3ServiceException>): boolean {
  const status = $metadata?.httpStatusCode ?? 0;
  return status >= 400 && status !== 404 && status !== 416;
}

/** A lifecycle rule has moved the object to a storage class that cannot be read at once. */
function isArchived({ name }: Error): boolean {
  return name === 'InvalidObjectState';
}

const form = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,62})(?:\/([\w.-]+(?:\/[\w.-]+)*))?\/?$/;

/** @throws CommandError */
function keysIn(environment: NodeJS.ProcessEnv): S3.S3ClientConfig {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  const { AWS_REGION: region, AWS_SESSION_TOKEN: sessionToken } = environment;
  if (!accessKeyId || !secretAccessKey || !region) {
    throw new CommandError(
      'set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, and AWS_ENDPOINT_URL for storage that is not from Amazon. For a profile or a role, add --aws-credentials',
      'S3_NOT_SET_UP',
    );
  }
  return { region, credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) } };
}

function settingsIn({ AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 }: NodeJS.ProcessEnv): S3.S3ClientConfig {
  // The callers limit their requests. One that waited for a free connection would run into the timeout for connecting.
  const agent = { maxSockets: Infinity };
  return {
    requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000, httpAgent: agent, httpsAgent: agent },
    // The client reads the endpoint itself. Most services other than Amazon's have no host name for each bucket.
    forcePathStyle: Boolean(AWS_ENDPOINT_URL_S3) || Boolean(AWS_ENDPOINT_URL),
    // `auto` would look for the region at an address of the cloud.
    defaultsMode: 'standard',
    // Not all storage knows the checksums that the client adds by itself.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  };
}
