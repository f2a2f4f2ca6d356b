/**
 * Queues the calls of one client for the same key. Concurrent updates would only conflict with each other. And among
 * writes that are not awaited the last must win, even if an earlier one cannot be sent at once.
 */
import type { CallContext } from '../routing/call-context.ts';
import { type QueuePorts, QueueWait } from '../routing/queue-wait.ts';
import { KvError } from '../values/errors.ts';

export class KeyQueues {
  readonly #ports: QueuePorts;
  /** The tickets of each key, in queue order. */
  readonly #queues = new Map<string, Set<Ticket>>();

  constructor(ports: QueuePorts) {
    this.#ports = ports;
  }

  /** True if any key has a queue. */
  get hasTickets(): boolean {
    return this.#queues.size > 0;
  }

  take(keyspace: string, key: Uint8Array): Ticket {
    const name = `${keyspace}/${String.fromCharCode(...key)}`;
    const queue = this.#queues.get(name) ?? new Set<Ticket>();
    const ticket = new Ticket(this.#ports, queue, () => this.#queues.delete(name));
    this.#queues.set(name, queue.add(ticket));
    return ticket;
  }
}

export class Ticket {
  readonly #ports: QueuePorts;
  /** The queue of the key. Its first ticket may run. */
  readonly #queue: Set<Ticket>;
  readonly #onEmpty: () => void;
  /** Set while this ticket waits for earlier ones. */
  #wait: QueueWait | undefined;

  /** @param onEmpty called when the queue of the key is empty */
  constructor(ports: QueuePorts, queue: Set<Ticket>, onEmpty: () => void) {
    this.#ports = ports;
    this.#queue = queue;
    this.#onEmpty = onEmpty;
  }

  /** Resolves when all earlier tickets have ended. Rejects with TIMEOUT or ABORTED. */
  async wait(call: CallContext): Promise<void> {
    const [first] = this.#queue;
    // A call that restarts, because its keyspace was created again, has already left the queue.
    if (first === this || !this.#queue.has(this)) return;
    await new Promise<void>((resolve, reject) => {
      const over = (error?: KvError): void => {
        this.#wait = undefined;
        if (error === undefined) resolve();
        else reject(error);
      };
      this.#wait = new QueueWait(this.#ports, { call, neededMs: 0, late: notBegun, over });
    });
  }

  /** Leaves the queue. Must be called even if the wait failed. Idempotent. */
  end(): void {
    if (!this.#queue.delete(this)) return;
    const [next] = this.#queue;
    if (next === undefined) this.#onEmpty();
    else next.#wait?.enter();
  }
}

function notBegun(): KvError {
  return new KvError('TIMEOUT', 'earlier calls for the key took until the deadline: this one was not begun');
}
