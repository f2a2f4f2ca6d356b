/**
 * Runs the client in a new process. So no system inherits the heap and the compiled code of another, and the bench's
 * own work, such as starting a node, delays no call.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { endProcesses } from '../cluster/servers/end-processes.ts';
import { forkProgram } from '../run/run-child.ts';
import type { LoadOutcome } from './steady-load.ts';
import type { StoreAddress } from './store.ts';

export interface ClientJob extends StoreAddress {
  readonly documents: number;
  /** Gets and puts together. */
  readonly perSecond: number;
  /** The percentiles leave out the calls of so many seconds, each time that the load begins. */
  readonly uncountedSeconds?: number;
}

export class LoadClient implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #signal: AbortSignal;
  readonly #ended: Promise<never>;

  /** Starts to write the documents. */
  constructor(job: ClientJob, signal: AbortSignal, env: NodeJS.ProcessEnv = process.env) {
    this.#child = forkProgram(new URL('./client-process', import.meta.url), [JSON.stringify(job)], { env });
    this.#signal = signal;
    this.#ended = new Promise((_, reject) => {
      this.#child.on('error', reject);
      this.#child.on('exit', (code, by) => reject(new Error(`the client's process ended: ${by ?? `exit ${code}`}`)));
    });
    this.#ended.catch(() => undefined);
  }

  async loaded(): Promise<void> {
    await this.#answer();
  }

  /** Runs the load until the event has ended. */
  async during(event: () => Promise<unknown>): Promise<LoadOutcome> {
    this.#child.send('begin');
    const [happened] = await Promise.allSettled([event()]);
    this.#child.send('end');
    const outcome = (await this.#answer()) as LoadOutcome;
    if (happened.status === 'rejected') throw happened.reason;
    return outcome;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return endProcesses([this.#child]);
  }

  async #answer(): Promise<unknown> {
    const answer: unknown[] = await Promise.race([once(this.#child, 'message', { signal: this.#signal }), this.#ended]);
    return answer[0];
  }
}
