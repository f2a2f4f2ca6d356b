/**
 * Holds requests back until earlier ones are answered. A client keeps only enough in flight to keep the nodes busy, and
 * a request that waits here has certainly not been applied. Reads and writes alternate, each in call order, so that a
 * burst of one kind does not starve the other. A request within the share of its node does not wait (node-shares.ts).
 */
import { WaitQueue, waitShare } from '@kv/wire/internal';
import { overloadedForMs } from '../transport/peer.ts';
import { closedError, KvError, shedError } from '../values/errors.ts';
import type { Key } from '../values/key.ts';
import type { CallContext } from './call-context.ts';
import { type QueuePorts, QueueWait } from './queue-wait.ts';
import { RefusalTimer } from './refusal-timer.ts';
import type { Request } from './request.ts';
import { SendLimit } from './send-limit.ts';

/**
 * The most bytes in flight. A higher value is faster for large values and distant nodes, but leaves more writes in doubt if a node is lost.
 */
export const maxBytesInFlight: number = 7 * 1024 * 1024;
/**
 * Reads may use this fraction of the limit even while writes use all of it. A running backup delays only writes, which must not block
 * reads.
 */
const readShare = 0.25;
/** Limits the memory of waiting requests, because a program can make more calls than fit in memory. */
const maxWaitingBytes = 256 * 1024 * 1024;
/** The memory charged for a queued request, beside its key and value. */
const overheadBytes = 2048;

/**
 * An option for `@kv/collections`: the longest backlog, in milliseconds, that a call with the default timeout accepts. Under overload a
 * transaction must be refused like a call with an explicit timeout, but such a timeout could end its commit with an unknown outcome.
 */
const patience: unique symbol = Symbol.for('kv.maxBacklogMs');

interface WaitTerms {
  /** Undefined for the default timeout, which pauses in the queue. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly [patience]?: number;
}

type Kind = Request<unknown>['kind'];

export interface Queued {
  readonly request: Pick<Request<unknown>, 'kind' | 'bytes' | 'to' | 'key'>;
  readonly call: CallContext;
  /** Called when the queue admits the request. {@link SendQueue.left} must follow when it ends, unless it is taken back. */
  begin(): void;
  /** Called instead of `begin` if the request fails in the queue, with QUEUE_FULL, BUSY, UNREACHABLE, TIMEOUT, ABORTED or CLOSED. */
  refuse(error: KvError): void;
}

/** The capacity that each node has in addition to the common limit. */
export interface Shares {
  /** True if a new call for this key would probably not wait. @throws as `encodeKey` */
  hasRoomFor(kind: Kind, keyspace: string, key: Key): boolean;
  /** True if a new request may start within its share. */
  admits(queued: Queued): boolean;
  /** Returns a waiting request that may now start, and that counts against the same part of the send limit as `beside`. */
  next(beside: Queued): QueueWait | undefined;
  /** Records that a request waits, until the returned function is called. */
  waits(queued: Queued, wait: QueueWait): () => void;
  /** Records that a request begins or ceases to be in flight. */
  count(queued: Queued, change: 1 | -1): void;
  /**
   * Records that a node refused the request as busy. Returns true if the request still fits its node's share, and so need not return to the
   * queue.
   */
  keepsRefused(queued: Queued, sentAt: number, now: number): boolean;
  ended(queued: Queued, isLate: boolean): void;
}

export class SendQueue {
  /** When a request last got its result, in monotonic milliseconds. */
  settledAt: number = Number.NEGATIVE_INFINITY;
  /** When a node last refused a request as busy. */
  busyAt: number = Number.NEGATIVE_INFINITY;
  /** How long a write takes now, in milliseconds. */
  writeMs = 0;
  #lastWriteMs: number | undefined;
  #lastWriteAt = Number.NEGATIVE_INFINITY;
  readonly #ports: QueuePorts;
  readonly #shares: Shares | undefined;
  readonly #waiting = { read: new WaitQueue<QueueWait>(), write: new WaitQueue<QueueWait>() };
  /** The requests that returned to the queue after a busy node refused them. They start before other waiting requests of their kind. */
  readonly #takenBack = { read: new WaitQueue<QueueWait>(), write: new WaitQueue<QueueWait>() };
  #lastLetIn: Kind = 'write';
  #waitingBytes = 0;
  readonly #limit = new SendLimit();
  readonly #inFlight = { read: 0, write: 0 };
  #bytesInFlight = 0;
  readonly #refusals: RefusalTimer;
  /** Guards against recursion: an admitted request may end synchronously. */
  #isLettingIn = false;

  constructor(ports: QueuePorts, shares?: Shares) {
    this.#ports = ports;
    this.#shares = shares;
    this.#refusals = new RefusalTimer(ports.timers);
  }

  /** True if a further write would be sent at once, and the requests in flight are so small that more of them would fill pages. */
  get hasSpareRoom(): boolean {
    return this.#hasRoom('write') && this.#bytesInFlight < maxBytesInFlight / 4;
  }

  /** True if any node has lately refused a request as busy. */
  isOverloaded(now: number): boolean {
    return now - this.busyAt < overloadedForMs;
  }

  /**
   * Returns undefined if a new call may {@link enter}. Otherwise returns a promise, and the call must fail when that resolves.
   * @param key undefined unless the call has exactly one key
   */
  refusalFor(kind: Kind, terms: WaitTerms, keyspace: string, key: Key | undefined): Promise<void> | undefined {
    if (this.#hasRoom(kind) || terms.signal?.aborted === true) return undefined;
    const { timeoutMs = 0, [patience]: patienceMs = waitShare * timeoutMs } = terms;
    const now = this.#ports.clock.monotonicMs();
    const queue = this.#waiting[kind];
    const isTooLong = patienceMs > 0 && queue.isTooLongFor(patienceMs, now, timeoutMs > 0);
    if (!isTooLong || this.#ports.outage() !== undefined) return undefined;
    if (key !== undefined && this.#shares?.hasRoomFor(kind, keyspace, key)) return undefined;
    queue.refused(patienceMs, now);
    return this.#refusals.due(now, terms.timeoutMs);
  }

  enter(queued: Queued): void {
    if (this.#hasRoom(queued.request.kind) || this.#shares?.admits(queued)) return this.#begin(queued);
    this.#wait(queued, this.#waiting);
    // Admit waiting requests if their node's share has room. That happens if the request that blocked them failed while it was queued.
    if (this.#shares?.next(queued)) this.#letIn(queued);
  }

  /**
   * Records that a busy node has refused an admitted request. If too many requests are in flight, the request returns to this queue,
   * where waiting puts no load on the nodes.
   * @param suspend called first if the request is taken back
   */
  takesBack(queued: Queued, sentAt: number, suspend: () => void): boolean {
    const now = this.#ports.clock.monotonicMs();
    this.#limit.refused(sentAt, now);
    if (this.#shares?.keepsRefused(queued, sentAt, now)) return false;
    // The request returns to the queue only if no slot becomes free. Otherwise a new call would overtake all waiting requests.
    if (this.#hasRoom(queued.request.kind, 1, 0)) return false;
    suspend();
    this.#count(queued, -1);
    this.#wait(queued, this.#takenBack);
    return true;
  }

  /**
   * Records the result of a write. {@link writeMs} is the quicker of the last two writes that did not overlap. A stall delays all writes
   * in flight, but says nothing about the next ones.
   * @param quickestMs the shortest round trip to any node. For the first write, it substitutes for the duration of the previous write
   */
  wrote(sentAt: number, now: number, quickestMs: number): void {
    if (sentAt < this.#lastWriteAt) return;
    this.writeMs = Math.min(this.#lastWriteMs ?? quickestMs, now - sentAt);
    this.#lastWriteMs = now - sentAt;
    this.#lastWriteAt = now;
  }

  /** Records the end of an admitted request. */
  left(queued: Queued, afterMs: number): void {
    const isLate = this.#limit.ended(afterMs, queued.call.timeoutMs);
    this.#shares?.ended(queued, isLate);
    this.#count(queued, -1);
    this.#letIn(queued);
  }

  /** Charges the memory of a request that waits in the client. Returns the function that releases it, or QUEUE_FULL. */
  reserve(bytes: number): (() => void) | KvError {
    const held = bytes + overheadBytes;
    if (this.#waitingBytes + held > maxWaitingBytes) return queueFull();
    this.#waitingBytes += held;
    return () => void (this.#waitingBytes -= held);
  }

  /** As {@link SendLimit.boundLatency}. */
  boundLatency(ms: number): () => void {
    return this.#limit.boundLatency(ms);
  }

  /** Fails all queued requests. */
  close(): void {
    for (const { read, write } of [this.#takenBack, this.#waiting])
      for (const waiting of [...read.all, ...write.all]) waiting.fail(closedError());
  }

  /** @param leaving the number of requests of this kind that are about to leave, and so do not count as in flight */
  #hasRoom(kind: Kind, leaving = 0, bytes = this.#bytesInFlight): boolean {
    const { read, write } = this.#inFlight;
    const limit = this.#limit.requests;
    if (kind === 'read' && read - leaving < readShare * limit) return true;
    return read + write - leaving < limit && bytes < maxBytesInFlight;
  }

  #count(queued: Queued, change: 1 | -1): void {
    const { request } = queued;
    this.#shares?.count(queued, change);
    this.#inFlight[request.kind] += change;
    this.#bytesInFlight += change * request.bytes;
  }

  #begin(queued: Queued): void {
    this.#count(queued, 1);
    queued.begin();
  }

  /** Admits waiting requests while the common limit, or the share of the request `beside`, has room. */
  #letIn(beside: Queued): void {
    if (this.#isLettingIn) return;
    this.#isLettingIn = true;
    for (;;) {
      const [read, write] = [this.#firstOf('read'), this.#firstOf('write')];
      const isReadNext = write === undefined || (read !== undefined && this.#lastLetIn === 'write');
      const first = isReadNext ? read : write;
      const next = first ?? this.#shares?.next(beside);
      if (next === undefined) break;
      if (next === first) this.#lastLetIn = isReadNext ? 'read' : 'write';
      next.enter();
    }
    this.#isLettingIn = false;
  }

  /** Returns the oldest waiting request of this kind, or undefined if no request waits or the kind has no room. */
  #firstOf(kind: Kind): QueueWait | undefined {
    return this.#hasRoom(kind) ? (this.#takenBack[kind].first ?? this.#waiting[kind].first) : undefined;
  }

  #wait(queued: Queued, queues: Record<Kind, WaitQueue<QueueWait>>): void {
    const { call } = queued;
    const { kind, bytes } = queued.request;
    const queue = queues[kind];
    const release = this.reserve(bytes);
    if (release instanceof KvError) return queued.refuse(release);
    const over = (error?: KvError): void => {
      queue.remove(waiting, error === undefined);
      leaveShare?.();
      if (error === shedError && call.hasOwnTimeout)
        queue.refused(waitShare * call.timeoutMs, this.#ports.clock.monotonicMs());
      release();
      if (error === undefined) this.#begin(queued);
      else queued.refuse(error);
    };
    const late = (): KvError => this.#ports.outage() ?? shedError;
    const waiting = new QueueWait(this.#ports, { call, neededMs: call.neededMs, late, over });
    queue.add(waiting, waiting.since);
    const leaveShare = this.#shares?.waits(queued, waiting);
  }
}

function queueFull(): KvError {
  const limit = `${maxWaitingBytes / 1024 / 1024} MiB`;
  return new KvError('QUEUE_FULL', `${limit} of requests wait to be sent already: await some calls before making more`);
}
