/** The first connection of a client that has not connected yet. All waiting calls share one attempt at a time. */
import type { ClientPorts } from '../transport/ports.ts';
import { closedError, KvError } from '../values/errors.ts';
import { type CallContext, within } from './call-context.ts';
import { pause } from './signals.ts';

export interface LazyContactDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'timers' | 'random'>;
  /** The addresses that the client was given. */
  readonly seeds: readonly string[];
  /** Aborts when the client is closed. */
  readonly closed: AbortSignal;
  /** Tries each address once, for a call that has this much time. @throws KvError UNREACHABLE, UNAUTHENTICATED */
  readonly attempt: (leftMs: number) => Promise<void>;
}

/** The longest pause after an attempt that failed. */
const maxPauseMs = 500;

export class LazyContact {
  readonly #dependencies: LazyContactDependencies;
  #attempt: Promise<void> | undefined;
  /** No attempt begins before this moment, in monotonic milliseconds. */
  #notBefore = Number.NEGATIVE_INFINITY;

  constructor(dependencies: LazyContactDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Retries the connection until the deadline of the call.
   * @throws KvError UNREACHABLE, UNAUTHENTICATED, CLOSED, ABORTED; TIMEOUT if no attempt has ended by the deadline
   */
  async make(call: CallContext): Promise<void> {
    const { ports, seeds } = this.#dependencies;
    const question = `at ${seeds.join(', ')}`;
    for (let last: KvError | undefined; ;) {
      try {
        this.#attempt ??= this.#try(call).finally(() => (this.#attempt = undefined));
        return await within(call, ports, { waited: this.#attempt, question });
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (error.code !== 'UNREACHABLE') throw error.code === 'TIMEOUT' ? (last ?? error) : error;
        last = error;
      }
    }
  }

  async #try({ deadline }: CallContext): Promise<void> {
    const { ports, closed, attempt } = this.#dependencies;
    const waitMs = this.#notBefore - ports.clock.monotonicMs();
    if (waitMs > 0) await pause(ports.timers, waitMs, closed);
    try {
      await attempt(deadline - ports.clock.monotonicMs());
    } catch (error) {
      this.#notBefore = ports.clock.monotonicMs() + maxPauseMs * (0.5 + ports.random.next() / 2);
      throw closed.aborted ? closedError() : error;
    }
  }
}
