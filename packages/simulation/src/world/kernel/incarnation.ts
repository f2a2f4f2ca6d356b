/**
 * One run of a machine, from a start to the next crash. Every event of a machine goes through its current incarnation.
 * While it is paused, events are deferred and then run in a burst. Once it is dead, they never run, so the promises of
 * a crashed program never settle.
 */
import type { Scheduler } from './scheduler.ts';

export class Incarnation {
  /** 1 for a machine's first incarnation. */
  readonly number: number;
  readonly #scheduler: Scheduler;
  #state: 'running' | 'paused' | 'dead' = 'running';
  #backlog: (() => void)[] = [];

  constructor(scheduler: Scheduler, number: number) {
    this.#scheduler = scheduler;
    this.number = number;
  }

  get alive(): boolean {
    return this.#state !== 'dead';
  }

  get paused(): boolean {
    return this.#state === 'paused';
  }

  /** Runs `work` now, when the pause ends, or never. */
  run(work: () => void): void {
    if (this.#state === 'running') work();
    else if (this.#state === 'paused') this.#backlog.push(work);
  }

  /** As {@link Incarnation.run}, `delayMs` from now. */
  runAfter(delayMs: number, work: () => void): void {
    if (this.#state !== 'dead') this.#scheduler.after(delayMs, () => this.run(work));
  }

  /** Defers all events while the clocks go on, like SIGSTOP or the migration of a virtual machine. */
  pause(): void {
    if (this.#state === 'running') this.#state = 'paused';
  }

  /** Runs the deferred work in its original order, each as its own event. Returns the number of these events. */
  resume(): number {
    if (this.#state !== 'paused') return 0;
    this.#state = 'running';
    const backlog = this.#backlog;
    this.#backlog = [];
    for (const work of backlog) this.#scheduler.after(0, () => this.run(work));
    return backlog.length;
  }

  end(): void {
    this.#state = 'dead';
    this.#backlog = [];
  }
}
