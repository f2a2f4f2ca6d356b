/** Follows the copies that move in a cluster, by word of one of its nodes. */
import { setTimeout as delay } from 'node:timers/promises';
import { askNode } from '@kv/local-cluster';

/** What is read here of `GET /v1/cluster/plan`. */
export interface Plan {
  readonly state: 'still' | 'moving' | 'paused';
  readonly copies: { readonly left: number; readonly moved: number; readonly ideal: number };
  readonly members: readonly { readonly shareAfter: number }[];
}

export interface MovedCopies {
  /** Copies of partitions that the plan moves, and how many at least have to. */
  readonly copies: number;
  readonly idealCopies: number;
}

const timeoutMs = 10_000;
/** More than twice as long as two nodes take to leave, one after the other: what is not over by then never will be. */
const longestMs = 1_800_000;

/** Remembers the most that was to move. */
export class PlanWatch implements Disposable {
  readonly #address: string;
  readonly #signal: AbortSignal | undefined;
  readonly #pollMs: number;
  #most: MovedCopies = { copies: 0, idealCopies: 0 };
  #isOver = false;

  constructor(address: string, signal?: AbortSignal, pollMs = 250) {
    this.#address = address;
    this.#signal = signal;
    this.#pollMs = pollMs;
  }

  /**
   * Until nothing moves, and so many members have a part of the data. Looks again and again, also where a busy node does not answer at
   * once. @throws Error when it takes too long
   */
  async until(members: number): Promise<void> {
    const deadline = performance.now() + longestMs;
    for (;;) {
      const plan = await askNode<Plan>(this.#address, '/v1/cluster/plan', { timeoutMs });
      this.#signal?.throwIfAborted();
      if (this.#isOver) throw new Error('nobody waits for the plan any more');
      if (plan !== undefined) {
        const { left, moved, ideal } = plan.copies;
        if (left + moved > this.#most.copies) this.#most = { copies: left + moved, idealCopies: ideal };
        const having = plan.members.filter(({ shareAfter }) => shareAfter > 0).length;
        if (plan.state === 'still' && having === members) return;
      }
      if (performance.now() > deadline) {
        throw new Error(`${longestMs / 60_000} minutes were too short for ${members} members: ${JSON.stringify(plan)}`);
      }
      await delay(this.#pollMs);
    }
  }

  take(): MovedCopies {
    const most = this.#most;
    this.#most = { copies: 0, idealCopies: 0 };
    return most;
  }

  /** Ends an {@link until} that nobody waits for any more, because the run failed elsewhere: it would keep the process alive. */
  [Symbol.dispose](): void {
    this.#isOver = true;
  }
}
