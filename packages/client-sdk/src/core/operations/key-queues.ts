/**
 * Keeps one client's writes to a key in call order. Nodes may refuse, forward and delay each request on its own, so a
 * write starts only when the earlier writes to its keys have ended. Three rules keep a hot key fast:
 *
 * - Consecutive writes of one group commute, and run together.
 * - Of a backlog of blind writes, which replace whatever the key has, only the last is sent. It settles the others.
 * - A conflict also settles the writes with the same condition that were waiting right behind it.
 *
 * A call joins the queues of all its keys at once. So it waits only for earlier calls, and no deadlock is possible.
 */
import type { Version } from '@kv/quorum';
import { nameOfBytes } from '@kv/wire';
import type { CallContext } from '../routing/call-context.ts';
import { type QueuePorts, QueueWait } from '../routing/queue-wait.ts';
import { neededMsOf, type SendQueue } from '../routing/send-queue.ts';
import { KvError } from '../values/errors.ts';

/** A shorter backlog is sent write by write, so that each write has an outcome of its own. */
const minSkipped = 8;
/** Bounds the search for the write to send, and the number of writes that depend on its outcome. */
const maxSkipped = 1024;

export interface OrderTerms<Result> {
  /** The group of the write for each of its keys. Without a group, it runs alone. */
  readonly groups?: readonly (string | undefined)[] | undefined;
  /** The size of its request. Undefined for a call that makes several requests. */
  readonly bytes?: number | undefined;
  readonly blind?: BlindWrite<Result> | undefined;
  /** Equal for writes that a node would refuse with the same conflict. */
  readonly condition?: string | undefined;
}

export interface BlindWrite<Result> {
  /** A write is skipped only after one of its kind has succeeded, because nodes may refuse that kind. */
  readonly kind: string;
  /** Returns the result of this write, given that of the write that replaced it, `distance` calls later. */
  resultBefore(later: Result, distance: number): Result;
}

interface KeyQueue {
  readonly name: string;
  first?: Place | undefined;
  last?: Place | undefined;
  running: number;
  /** The actor of the latest timestamp. The client's clock changes its actor when it is set back. */
  actor?: string;
  succeededKinds?: Set<string>;
  /** Set while writes to the key fail because it is unavailable, in monotonic milliseconds. */
  failingSince?: number | undefined;
}

/** An entry in the doubly linked list of a key. */
interface Place {
  readonly ticket: Ticket;
  readonly queue: KeyQueue;
  previous: Place | undefined;
  next: Place | undefined;
  group: string | undefined;
}

export class KeyQueues {
  /** The number of tickets so far. */
  taken = 0;
  readonly ports: QueuePorts;
  readonly memory: Pick<SendQueue, 'reserve'>;
  readonly #queues = new Map<string, KeyQueue>();

  constructor(ports: QueuePorts, memory: Pick<SendQueue, 'reserve'>) {
    this.ports = ports;
    this.memory = memory;
  }

  /** @param keys without duplicates */
  take(keyspace: string, keys: readonly Uint8Array[]): Ticket {
    this.taken += 1;
    return new Ticket(this, keyspace, keys);
  }

  append(ticket: Ticket, name: string): Place {
    const queue = this.#queues.get(name) ?? { name, first: undefined, last: undefined, running: 0 };
    const place: Place = { ticket, queue, previous: queue.last, next: undefined, group: undefined };
    if (queue.last) queue.last.next = place;
    else this.#queues.set(name, queue);
    queue.first ??= place;
    queue.last = place;
    return place;
  }

  remove({ queue, previous, next }: Place): void {
    if (previous) previous.next = next;
    else queue.first = next;
    if (next) next.previous = previous;
    else queue.last = previous;
    if (!queue.first) this.#queues.delete(queue.name);
  }
}

/** The places of one call in the queues of its keys. */
export class Ticket {
  readonly #queues: KeyQueues;
  readonly #number: number;
  /** The number of the latest ticket when this one started. */
  #latestAtStart = 0;
  #condition: string | undefined;
  /** Empty once the ticket has ended. */
  #places: readonly Place[];
  #call: CallContext | undefined;
  #blind: BlindWrite<unknown> | undefined;
  /** Set while the call is ready, and waits for earlier ones. */
  #wait: QueueWait | undefined;
  #isRunning = false;
  #isStamped = false;
  /** Set once a later write may have been applied. It gives the outcome of this write, which must not start now. */
  #replaced: (() => unknown) | undefined;

  constructor(queues: KeyQueues, keyspace: string, keys: readonly Uint8Array[]) {
    this.#queues = queues;
    this.#number = queues.taken;
    this.#places = keys.map((key) => queues.append(this, `${keyspace}/${nameOfBytes(key)}`));
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  /**
   * Calls `send` when the call may start, and at once for its further requests.
   * @throws KvError TIMEOUT, UNREACHABLE, ABORTED, QUEUE_FULL, and as `send`
   */
  run<Result>(call: CallContext, terms: OrderTerms<Result>, send: () => Promise<Result>): Promise<Result> {
    if (this.#isRunning || this.#places.length === 0) return send();
    this.#call = call;
    this.#blind = terms.blind;
    this.#condition = terms.condition;
    this.#places.forEach((place, index) => (place.group = terms.groups?.[index]));
    const result = this.#replaced || this.#mayStart ? this.#start(send) : this.#startLater(call, terms.bytes, send);
    this.#advance(this.#places);
    return result;
  }

  /** Like {@link run}, for a running write that no node has applied. It keeps its place, and then runs alone. */
  runAgain<Result>(call: CallContext, terms: OrderTerms<Result>, send: () => Promise<Result>): Promise<Result> {
    this.#setRunning(false);
    return this.run(call, { ...terms, groups: undefined }, send);
  }

  /**
   * Records the timestamp of a write. Returns false if it may be out of order with those of the other running writes:
   * it is the write's second, or the clock was set back. The write must then {@link runAgain}.
   */
  claimStamp({ actor }: Version): boolean {
    const { queue } = this.#places[0] as Place;
    const isAlone = queue.running === 1 && !this.#replaced;
    if (!isAlone && (this.#isStamped || actor !== (queue.actor ?? actor))) return false;
    this.#isStamped = true;
    queue.actor = actor;
    return true;
  }

  /** Leaves the queues, with the outcome of the call. Must be called even if the call never ran. Idempotent. */
  end(result?: unknown, error?: unknown): void {
    const places = this.#places;
    const failure = error instanceof KvError ? error : undefined;
    if (this.#isRunning) {
      this.#setRunning(false);
      const isUnavailable = failure?.retryable && failure.code !== 'BUSY' && !this.#call?.hasOwnTimeout;
      for (const { queue } of places) {
        queue.failingSince = isUnavailable ? (queue.failingSince ?? this.#queues.ports.clock.monotonicMs()) : undefined;
      }
      if (result !== undefined || failure?.outcome === 'unknown') this.#replaceEarlier(result, failure);
      if (failure?.code === 'CONFLICT' && this.#condition) this.#shareConflict(failure);
    }
    this.#places = [];
    for (const place of places) this.#queues.remove(place);
    this.#advance(places);
  }

  get #mayStart(): boolean {
    return this.#places.every(({ queue, previous, group }) =>
      previous ? group !== undefined && group === previous.group && previous.ticket.#isRunning : queue.running === 0,
    );
  }

  #setRunning(isRunning: boolean): void {
    this.#isRunning = isRunning;
    for (const { queue } of this.#places) queue.running += isRunning ? 1 : -1;
  }

  #start<Result>(send: () => Promise<Result>): Promise<Result> {
    if (this.#replaced) return Promise.resolve().then(this.#replaced as () => Result);
    this.#setRunning(true);
    this.#latestAtStart = this.#queues.taken;
    return send();
  }

  #startLater<Result>(call: CallContext, bytes: number | undefined, send: () => Promise<Result>): Promise<Result> {
    const { ports, memory } = this.#queues;
    // Progress on other keys must not pause the timeout for an unavailable key: its writes would time out one by one.
    const untilFailing = (at: number): number =>
      Math.min(at, ...this.#places.map(({ queue }) => queue.failingSince ?? at));
    const keyPorts = {
      ...ports,
      heardAt: () => untilFailing(ports.heardAt()),
      settledAt: () => untilFailing(ports.settledAt()),
    };
    return new Promise((resolve, reject) => {
      const release = memory.reserve(bytes ?? 0);
      if (release instanceof KvError) return reject(release);
      // The write starts synchronously, so that writes of one group enter the send queue in call order.
      const over = (error?: KvError): void => {
        this.#wait = undefined;
        release();
        if (error && !this.#replaced) reject(error);
        else resolve(this.#start(send));
      };
      const neededMs = bytes === undefined ? 0 : neededMsOf(call);
      this.#wait = new QueueWait(keyPorts, { call, neededMs, late: () => notBegun(ports.outage()), over });
    });
  }

  /** Starts the calls that a change at these places has unblocked. */
  #advance(changed: readonly Place[]): void {
    const candidates: (Place | undefined)[] = [];
    for (const { queue, next } of changed)
      if (queue.first?.ticket.isWaiting || next) candidates.push(queue.first, next);
    for (const place of candidates) {
      if (!place?.ticket.isWaiting || !place.ticket.#mayStart) continue;
      const ticket = this.#writeToSend(place);
      ticket.#wait?.enter();
      for (const { next } of ticket.#places) candidates.push(next);
    }
  }

  /** Returns the last of the blind writes that wait from this place on, or the first if there are only a few. */
  #writeToSend(first: Place): Ticket {
    let chosen = first.ticket;
    let place: Place | undefined = first;
    for (let skipped = 0; place && skipped <= maxSkipped; skipped += 1) {
      const { ticket, queue, group }: Place = place;
      if (!ticket.#wait || !ticket.#blind || group !== undefined) break;
      // If its caller ends the chosen write early, the skipped ones fail too.
      const isAsReliable = chosen.#mayEndEarly || !ticket.#mayEndEarly;
      if (skipped >= minSkipped && isAsReliable) chosen = ticket;
      place = queue.succeededKinds?.has(ticket.#blind.kind) ? place.next : undefined;
    }
    return chosen;
  }

  get #mayEndEarly(): boolean {
    return this.#call?.signal !== undefined || this.#call?.hasOwnTimeout === true;
  }

  /** The conflict says nothing about a call that was made after the request was sent: the key may have changed since. */
  #shareConflict(conflict: KvError): void {
    for (let place = this.#places[0]?.next; place; place = place.next) {
      const { ticket } = place;
      if (ticket.#condition !== this.#condition || ticket.#number > this.#latestAtStart) return;
      ticket.#wait?.fail(conflict);
    }
  }

  /** Settles the writes that this one has passed. @param failure set if the outcome of this write is unknown */
  #replaceEarlier(result: unknown, failure: KvError | undefined): void {
    const { queue, previous } = this.#places[0] as Place;
    if (!this.#blind || queue.first === queue.last) return;
    if (!failure) (queue.succeededKinds ??= new Set()).add(this.#blind.kind);
    const passed: Ticket[] = [];
    for (let place = previous; place && !place.ticket.#replaced; place = place.previous) {
      const { ticket } = place;
      const distance = passed.push(ticket);
      ticket.#replaced = () => {
        if (failure) throw skippedError(failure);
        return ticket.#blind?.resultBefore(result, distance);
      };
    }
    for (const ticket of passed.reverse()) ticket.#wait?.enter();
  }
}

/** Silence is no sign of an outage here: an earlier call may be waiting for its function or schema, not for a node. */
function notBegun(outage: KvError | undefined): KvError {
  if (outage?.code === 'UNREACHABLE') return outage;
  return new KvError('TIMEOUT', 'earlier calls for the key took too long, so the request was not sent');
}

function skippedError(cause: KvError): KvError {
  return new KvError('REFUSED', 'a later write to the key may have happened, so the request was not sent', { cause });
}
