/**
 * Runs small steps of recovery in batches. A busy node starts only a few steps in each iteration of its event loop, so
 * single records would get far less than the scheduler's share. The writes of a batch also share one sync.
 */
import type { Scheduler } from './scheduler.ts';

/** A batch is about as large as a page of a move, which takes a few milliseconds. */
const maxBytes = 224 * 1024;
const maxSteps = 64;

interface Batch {
  readonly steps: (() => Promise<void>)[];
  bytes: number;
}

export class StepBatcher {
  readonly #parts: { readonly scheduler: Pick<Scheduler, 'run'> };
  /** The newest batch, until it starts. */
  #open: Batch | undefined;

  constructor(parts: { readonly scheduler: Pick<Scheduler, 'run'> }) {
    this.#parts = parts;
  }

  /** A step that need not wait starts at once. The others join the batch that waits. */
  add(step: () => Promise<void>, bytes: number): void {
    const open = this.#open;
    if (open !== undefined && open.steps.length < maxSteps && open.bytes < maxBytes) {
      open.steps.push(step);
      open.bytes += bytes;
      return;
    }
    const batch = { steps: [step], bytes };
    this.#open = batch;
    void this.#parts.scheduler.run('recovery', () => {
      if (this.#open === batch) this.#open = undefined;
      return Promise.all(batch.steps.map((each) => each()));
    });
  }
}
