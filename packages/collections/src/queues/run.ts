/** One run of a job's handler: its signal, its time limit, and the moment at which its worker stops waiting for it. */
import type { Ports } from '../base/ports.ts';
import { CallContext } from './call-context.ts';

export interface JobContext {
  readonly id: string;
  /** 1 for the first run. */
  readonly attempt: number;
  /** Aborts when the lease is lost or the job is cancelled, at the queue's `timeoutMs`, and at `stop({ abort: true })`. */
  readonly signal: AbortSignal;
}

/** A run is `interrupted` if it throws after its signal has aborted, or does not end when its worker stops. */
export type Ending =
  | { readonly type: 'done' }
  | { readonly type: 'failed'; readonly cause: unknown }
  | { readonly type: 'interrupted' };

const context = new CallContext<Run>();

export class Run {
  /** Resolves {@link hasCalledStop}. */
  noteStop!: () => void;
  /** Resolves when the handler has called `stop` of any worker. */
  readonly hasCalledStop: Promise<void> = new Promise((resolve) => (this.noteStop = resolve));
  readonly #ports: Ports;
  readonly #controller = new AbortController();
  readonly #timers: { cancel(): void }[] = [];
  #abandon!: (ending: Ending) => void;
  readonly #abandoned = new Promise<Ending>((resolve) => (this.#abandon = resolve));
  #hasEnded = false;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Returns the run whose handler makes this call, directly or after any waits. */
  static calling(): Run | undefined {
    return context.value;
  }

  /** Aborts the signal, and goes on waiting for the handler. */
  abort(): void {
    this.#controller.abort();
  }

  /** Aborts the signal, and waits at most this long for the handler. */
  interrupt(graceMs: number): void {
    this.abort();
    this.#after(graceMs, () => this.#abandon({ type: 'interrupted' }));
  }

  /**
   * Calls the handler. JavaScript cannot end a function, so the handler may go on after the run has ended.
   * @returns how the run has ended, and how the handler has ended or will end
   */
  async execute(
    handler: (signal: AbortSignal) => Promise<unknown>,
    timeoutMs: number | undefined,
  ): Promise<{ readonly ending: Ending; readonly handled: Promise<Ending> }> {
    const { signal } = this.#controller;
    if (timeoutMs !== undefined) {
      this.#after(timeoutMs, () => {
        const cause = new DOMException(`it ran for longer than ${timeoutMs} ms`, 'TimeoutError');
        this.#abandon({ type: 'failed', cause });
        this.#controller.abort(cause);
      });
    }
    const handled = context
      .run(this, () => handler(signal))
      .then(
        (): Ending => ({ type: 'done' }),
        (cause: unknown): Ending => (signal.aborted ? { type: 'interrupted' } : { type: 'failed', cause }),
      );
    return { ending: await Promise.race([handled, this.#abandoned]), handled };
  }

  /** Cancels the timers, which would keep the process alive. */
  end(): void {
    this.#hasEnded = true;
    for (const timer of this.#timers) timer.cancel();
  }

  #after(ms: number, work: () => void): void {
    if (!this.#hasEnded) this.#timers.push(this.#ports.timers.set(ms, work));
  }
}
