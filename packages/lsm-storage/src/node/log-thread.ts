/**
 * A thread that writes a group of the commit log and syncs it. Node's thread pool needs two trips for this, and waking
 * threads for the second one costs a busy server about a tenth of its processor time.
 */

/// <reference lib="es2024.sharedmemory" />

import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { StorageError } from '../core/base/errors.ts';
import { loaderOptions } from './job-pool.ts';
import type { LogMemory, LogMessage } from './log-messages.ts';
import { workerEntry } from './package-files.ts';
import { fileError } from './system/file-errors.ts';
import type { SyncedWrites } from './system/node-file.ts';
import { nextTurn } from './system/timers.ts';

/** Beside a larger write, the second trip does not count. */
const MAX_BYTES = 256 * 1024;
/** The thread takes about 10 MB, so it starts only after this many writes. */
export const WRITES_BEFORE_START = 1000;

interface Request {
  readonly path: string;
  resolve(): void;
  reject(error: StorageError): void;
}

export class LogThread implements SyncedWrites {
  #declined = 0;
  #worker: Worker | undefined;
  /** Set while the worker takes requests. */
  #memory: LogMemory | undefined;
  #request: Request | undefined;

  tryWrite(
    path: string,
    descriptor: number,
    position: number,
    chunks: readonly Uint8Array[],
  ): Promise<void> | undefined {
    const memory = this.#memory;
    if (memory === undefined && ++this.#declined === WRITES_BEFORE_START) this.#start();
    if (memory === undefined || this.#request !== undefined) return undefined;
    if (chunks.reduce((bytes, chunk) => bytes + chunk.length, 0) > MAX_BYTES) return undefined;
    let length = 0;
    for (const chunk of chunks) {
      memory.bytes.set(chunk, length);
      length += chunk.length;
    }
    memory.request.set([descriptor, position, length]);
    this.#worker?.ref();
    const ended = new Promise<void>((resolve, reject) => (this.#request = { path, resolve, reject }));
    void this.#awaitSuccess(memory);
    Atomics.add(memory.requests, 0, 1);
    Atomics.notify(memory.requests, 0);
    return ended;
  }

  /** Ends the thread. All later writes are declined. */
  async stop(): Promise<void> {
    this.#declined = WRITES_BEFORE_START;
    this.#memory = undefined;
    const worker = this.#worker;
    this.#worker = undefined;
    await worker?.terminate();
  }

  /** If the thread cannot start or crashes, all later writes are declined. */
  #start(): void {
    const memory: LogMemory = {
      requests: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)),
      successes: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)),
      request: new Float64Array(new SharedArrayBuffer(3 * Float64Array.BYTES_PER_ELEMENT)),
      bytes: new Uint8Array(new SharedArrayBuffer(MAX_BYTES)),
    };
    let worker: Worker;
    try {
      const entry = pathToFileURL(workerEntry('log-worker'));
      const resourceLimits = { maxYoungGenerationSizeMb: 1 };
      worker = new Worker(entry, { ...loaderOptions(entry), name: 'storage log', resourceLimits, workerData: memory });
    } catch {
      return;
    }
    this.#worker = worker;
    worker.on('message', (failure: LogMessage) => {
      if (failure !== null) this.#fail(memory, failure);
      else if (this.#worker === worker) this.#memory = memory;
    });
    // An error is followed by the exit.
    worker.on('error', () => undefined);
    worker.on('exit', () => {
      this.#memory = undefined;
      this.#fail(memory, { failed: 'sync', code: 'the thread of the log ended' });
    });
    worker.unref();
  }

  /** Must begin before the worker gets the request. It also ends if the request fails. */
  async #awaitSuccess({ successes }: LogMemory): Promise<void> {
    const request = this.#request;
    const before = Atomics.load(successes, 0);
    // The notification of the previous request may come late, and wake this wait too.
    while (this.#request === request && Atomics.load(successes, 0) === before) {
      await Atomics.waitAsync(successes, 0, before).value;
    }
    // The event loop first reads its sockets, so that the writes that have arrived meanwhile join the next group.
    await nextTurn();
    if (this.#request === request) this.#takeRequest()?.resolve();
  }

  #fail({ successes }: LogMemory, { failed, code }: NonNullable<LogMessage>): void {
    const request = this.#takeRequest();
    Atomics.notify(successes, 0);
    if (failed === 'write') request?.reject(fileError({ code }, `writing ${request.path}`));
    else request?.reject(new StorageError('IO_ERROR', `a sync of ${request.path} failed: ${code}`));
  }

  #takeRequest(): Request | undefined {
    const request = this.#request;
    this.#request = undefined;
    this.#worker?.unref();
    return request;
  }
}
