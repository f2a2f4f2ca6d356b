/**
 * Writes the log on a thread of its own, so that a hung disk or a stalled pipe cannot freeze the node. The caller still waits for each
 * write, because the last line before a crash matters most. If a write takes too long, it stops waiting, and later lines queue up.
 */
import { Worker } from 'node:worker_threads';

const waitMs = 100;
const waitAtExitMs = 1000;
const maxQueued = 10_000;

/** The indexes of the shared state: the number of finished calls, and the bytes that the last one wrote, or -1 if it failed. */
const [finished, written] = [0, 1];

/** The worker's source code. It is a string, so that the worker needs no file beside the bundle. */
const program = `
  const { closeSync, writeSync } = require('node:fs');
  const { parentPort, workerData: state } = require('node:worker_threads');
  parentPort.on('message', ({ descriptor, bytes }) => {
    try {
      if (bytes === undefined) closeSync(descriptor);
      else Atomics.store(state, ${written}, writeSync(descriptor, bytes));
    } catch {
      Atomics.store(state, ${written}, -1);
    }
    Atomics.add(state, ${finished}, 1);
    Atomics.notify(state, ${finished});
  });`;

export class LogThread {
  readonly #state = new Int32Array(new SharedArrayBuffer(8));
  /** The empty options keep the modules of `--import` out of this thread. */
  readonly #worker = new Worker(program, {
    eval: true,
    workerData: this.#state,
    env: {},
    execArgv: [],
    trackUnmanagedFds: false,
  });
  /** The number of calls. It wraps around, like its counterpart in the shared state. */
  #posted = 0;

  constructor() {
    this.#worker.unref();
    process.once('exit', () => this.#finishesWithin(waitAtExitMs));
  }

  /**
   * Returns the number of bytes written. Bytes that stay in the queue count as written.
   * @throws Error if the write fails, or the queue is full
   */
  write(descriptor: number, bytes: Uint8Array): number {
    const queued = (this.#posted - Atomics.load(this.#state, finished)) | 0;
    if (queued >= maxQueued) throw new Error('too many lines are waiting to be written to the log');
    // Copy the bytes, because posting a view would send its whole underlying buffer.
    this.#post(descriptor, new Uint8Array(bytes));
    if (queued > 0 || !this.#finishesWithin(waitMs)) return bytes.length;
    const count = Atomics.load(this.#state, written);
    if (count < 0) throw new Error('the log cannot be written');
    return count;
  }

  /** Closes the descriptor after the queued writes. If it closed earlier, they could go to the next file that gets its number. */
  close(descriptor: number): void {
    this.#post(descriptor);
    this.#finishesWithin(waitMs);
  }

  #post(descriptor: number, bytes?: Uint8Array): void {
    this.#worker.postMessage({ descriptor, bytes });
    this.#posted = (this.#posted + 1) | 0;
  }

  #finishesWithin(ms: number): boolean {
    const deadline = performance.now() + ms;
    for (;;) {
      const count = Atomics.load(this.#state, finished);
      if (count === this.#posted) return true;
      if (Atomics.wait(this.#state, finished, count, deadline - performance.now()) === 'timed-out') return false;
    }
  }
}
