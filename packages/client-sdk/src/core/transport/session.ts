/**
 * The conversation with one node over one link: a hello each way, then requests and their answers in any order. Once a
 * window of bytes is unanswered, further requests wait here; the last frame may exceed the window. A request that waits
 * here has certainly not been applied, unlike one that waits in a socket.
 */
import type { ReplicaSpeed } from '@kv/quorum/internal';
import {
  encodeFrame,
  encodeTraced,
  type Frame,
  FrameDecoder,
  type FrameHeader,
  type Hello,
  type Message,
  OpenRequests,
} from '@kv/wire';
import { clockIn, oldestRelease, releaseOf } from '@kv/wire/internal';
import { messageOf } from '../values/errors.ts';
import type { ClientPorts, Clock, Link, Timer } from './ports.ts';
import type { RequestPages } from './request-pages.ts';
import { isWebSocketUrl } from './web-socket-url.ts';

/**
 * The reasons for the end of a session that change what its requests do next.
 * - `unauthenticated`: the node rejected the client's credentials or the origin of its page, and did nothing.
 * - `other-cluster`: the node is not a member, and did nothing.
 * - `too-old`: the node runs a release that this client cannot use, and got no request.
 * - `replaced`: the link was dead, and a new one to the same node is open.
 */
export type LossCause = 'unauthenticated' | 'other-cluster' | 'too-old' | 'replaced';

/** The node that said hello belongs to another cluster. */
export class OtherCluster extends Error {}

/** A node's clock, as an answer reports it. */
export interface NodeClock {
  /** The node's clock, in milliseconds since 1970. Nodes compute expiry times from this clock. */
  readonly ms: number;
  /** The round trip in milliseconds, which bounds the age of the reading. */
  readonly ageMs: number;
}

export interface SessionHandlers {
  hello(): Hello;
  /** Undefined if the client does not choose among replicas. */
  readonly Speed?: typeof ReplicaSpeed | undefined;
  /** Undefined if the client sends no pages. */
  readonly Pages?: typeof RequestPages | undefined;
  /** Throws when the node is not one that this client wants to talk to. */
  checkHello(theirs: Hello): void;
  /**
   * Called for every frame that arrives, before the answer is delivered.
   * @param clock undefined if the node has no trusted time yet
   */
  heard(header: FrameHeader, clock: NodeClock | undefined): void;
  /** Called when the session's token is no longer valid. The session must get no new requests, and closes once all are answered. */
  outdated(): void;
  /** Called once, before the pending requests are notified. */
  closed(reason: string, cause: LossCause | undefined): void;
}

export interface RequestHeader extends FrameHeader {
  /** The span that caused the request, if the call is traced. */
  readonly traceparent?: string | undefined;
  /** True if the request may share a page with others. */
  readonly isPaged?: boolean;
}

/**
 * Sends requests and waits for their answers. For each request, the session calls exactly one of `answered`, `lost` and `unsendable`, or
 * none of them once the request is forgotten.
 */
export interface Waiter {
  /** Returns the message, just before the request is sent. If this was never called for a request, the request was never sent. */
  message(pending: PendingRequest): Message;
  /** Returns the header of the request. Called right after `message`. */
  header(operationId: number): RequestHeader;
  answered(frame: Frame, pending: PendingRequest): void;
  lost(reason: string, cause: LossCause | undefined, pending: PendingRequest): void;
  /** Called if the request cannot be encoded as a frame. Nothing was sent. */
  unsendable(error: unknown, pending: PendingRequest): void;
}

/**
 * The limit on unanswered bytes. Higher: faster for many large values. Lower: less is in doubt when a node is slow. By
 * default a node admits 32 MiB per connection, and charges a write to three replicas four times its size plus 2 KiB. A
 * quarter of that, minus one last frame, is never refused.
 */
const windowBytes = 7 * 1024 * 1024;
/** The bytes that a request is charged in the window, beside its frame. */
const overheadBytes = 512;

/** A node is behind if a ping waits longer than this. A write needs several turns of the node's event loop, and would wait for seconds. */
const maxPingWaitMs = 500;

/**
 * The extra time after its deadline before an abandoned request is overdue. A node answers every request by its deadline, even an abandoned
 * request, but a paused node answers only once it resumes.
 */
const graceMs = 10_000;

/** How long a node may take to accept a link and to say hello, unless `connect` has more time. */
export const defaultGreetingMs = 2000;
/** The greeting time for a WebSocket is longer. It may cross a mobile network, and browsers delay it by up to 5 s after many failures. */
const webSocketGreetingMs = 10_000;

export function greetingMsAt(address: string): number {
  return isWebSocketUrl(address) ? webSocketGreetingMs : defaultGreetingMs;
}

export type RequestKind = number;

/**
 * Only gets and last-write-wins writes have a kind. Any replica can coordinate them, also two at once. And unlike a watch or a scan,
 * they take long only if their node is slow. Each quorum is a kind of its own, because it may need distant replicas.
 */
export function hedgedKindOf(message: Message | undefined): RequestKind | undefined {
  if (message?.type === 'get' || message?.type === 'get-siblings') return message.r ?? 0;
  return message?.type === 'put' || message?.type === 'delete' ? -1 - (message.w ?? 0) : undefined;
}

/** True for the answer of a healthy node to an early hedge whose value is too large. */
export function isTooLarge(answer: Message): boolean {
  return answer.type === 'error' && answer.code === 'ANSWER_TOO_LARGE';
}

/** True if the node has hedged a get: a replica has answered before one that was asked earlier. */
function hasHedged(answer: Message): boolean {
  if (answer.type !== 'get-reply' && answer.type !== 'siblings') return false;
  const { replicas } = answer.receipt;
  return replicas.some((each, index) => each.answer !== 'pending' && replicas[index - 1]?.answer === 'pending');
}

export class Session {
  readonly address: string;
  /** The send time of the most recently answered request. A ping does not count, because it skips the node's queue. */
  lastAnswered = 0;
  /** True while a frame is arriving: the latest bytes have not completed any frame. */
  isMidFrame = false;
  readonly #handlers: SessionHandlers;
  readonly #link: Link;
  /** The client trusts the lengths that its node announces, so the decoder allocates the whole announced length of a frame at once. */
  readonly #decoder: FrameDecoder;
  readonly #greeting: Timer;
  readonly #pages: RequestPages | undefined;
  /** Requests that were sent and not answered. */
  readonly #sent = new OpenRequests<PendingRequest>();
  /** The bytes that the sent requests take of the window. */
  #sentBytes = 0;
  /** The unsent requests, in order. Invariant of an open session: empty unless the window is full. */
  readonly #unsent = new Set<PendingRequest>();
  /** No abandoned request is overdue before this moment. It is a lower bound: an answer does not raise it. */
  #noneOverdueUntil = Number.POSITIVE_INFINITY;
  readonly #speeds = new Map<RequestKind, ReplicaSpeed>();
  #quickestMs = Number.POSITIVE_INFINITY;
  readonly #clock: Clock;
  #state: 'greeting' | 'open' | 'closed' = 'greeting';
  /** The release that the node's hello names. */
  #release = 0;
  #isOutdated = false;
  #heardAt: number;
  /** The operation id of the {@link ping} that has no answer yet. */
  #pingId: number | undefined;
  #pingedAt = 0;
  /** The round trip of the last ping, or of a later answer that was quicker. */
  #lagMs = 0;
  /** When the last overdue ping was answered. */
  #behindAt = Number.NEGATIVE_INFINITY;

  constructor(
    ports: ClientPorts,
    address: string,
    handlers: SessionHandlers,
    greetWithinMs: number = greetingMsAt(address),
  ) {
    this.address = address;
    this.#handlers = handlers;
    this.#clock = ports.clock;
    this.#heardAt = ports.clock.monotonicMs();
    const late = (): void =>
      this.#lose(`no ${this.#link.isResolving ? 'answer from DNS' : 'hello'} in ${greetWithinMs} ms`);
    this.#greeting = ports.timers.set(greetWithinMs, late);
    this.#link = ports.transport.open(address, {
      opened: () => this.#sayHello(),
      received: (chunk) => this.#receive(chunk),
      closed: (reason) => this.#lose(reason),
    });
    this.#decoder = new FrameDecoder(undefined, Infinity, this.#link.memoryFor);
    this.#pages = handlers.Pages && new handlers.Pages(this.#link, (id, error) => this.#withdraw(id, error));
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** The time of the node's last bytes, or else of the session's start, in monotonic milliseconds. */
  get heardAt(): number {
    return this.#heardAt;
  }

  /** Undefined if the client measures no speeds. */
  speedAt(kind: RequestKind): ReplicaSpeed | undefined {
    const { Speed } = this.#handlers;
    let speed = this.#speeds.get(kind);
    if (speed === undefined && Speed !== undefined) this.#speeds.set(kind, (speed = new Speed()));
    return speed;
  }

  /** True if the answer to the only open request has begun to arrive. Then the link is slow, and not the node. */
  get isReceivingAnswer(): boolean {
    return this.isMidFrame && this.#sent.size === 1;
  }

  get owesPing(): boolean {
    return this.#pingId !== undefined;
  }

  /** The bytes of requests that were sent and not answered: they may still be on their way. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** The shortest round trip so far, infinite before the first. It estimates the network's share of the latency. */
  get quickestMs(): number {
    return this.#quickestMs;
  }

  /** The recent latency of a ping beyond the network round trip. It shows that the node lacks processor time. */
  get delayMs(): number {
    return Math.max(0, this.#lagMs - this.distanceMs);
  }

  /** True if a ping has waited too long at the node since this moment, or does so now. */
  wasBehindSince(since: number): boolean {
    return this.#behindAt > since || this.#isPingOverdue(this.#clock.monotonicMs());
  }

  #isPingOverdue(now: number): boolean {
    return this.#pingId !== undefined && now - this.#pingedAt > maxPingWaitMs + this.distanceMs;
  }

  /** As {@link quickestMs}, but 0 before the first round trip. */
  get distanceMs(): number {
    return Number.isFinite(this.#quickestMs) ? this.#quickestMs : 0;
  }

  /**
   * True if the session is useless: an abandoned request is overdue, and the window is full or the node has been silent
   * for {@link graceMs}. The operating system may need a quarter of an hour to notice that a node is gone.
   */
  get isStuck(): boolean {
    // Every request checks this, and thousands of requests may be open. So they are scanned only when one may be overdue.
    if (this.#noneOverdueUntil === Number.POSITIVE_INFINITY) return false;
    const now = this.#clock.monotonicMs();
    if (now <= this.#noneOverdueUntil || !(this.#isFull || now - this.#heardAt > graceMs)) return false;
    this.#noneOverdueUntil = Number.POSITIVE_INFINITY;
    for (const { waiter, deadline = now } of this.#sent.all())
      if (waiter === undefined) this.#noneOverdueUntil = Math.min(this.#noneOverdueUntil, deadline + graceMs);
    return now > this.#noneOverdueUntil;
  }

  /** Sends a request as soon as the node has said hello and the window has room. The session must not be closed. */
  ask(waiter: Waiter): PendingRequest {
    const pending: PendingRequest = {
      session: this,
      waiter,
      operationId: 0,
      bytes: 0,
      deadline: undefined,
      sentAt: 0,
      kind: undefined,
    };
    if (this.#state === 'open' && !this.#isFull) this.#send(pending, waiter);
    else this.#unsent.add(pending);
    return pending;
  }

  /**
   * Abandons a request. If it was sent, it stays in the window until it is answered, because the node still works on
   * it.
   */
  forget(pending: PendingRequest): void {
    this.#unsent.delete(pending);
    pending.waiter = undefined;
    if (this.#sent.get(pending.operationId) !== pending) return;
    pending.deadline ??= this.#clock.monotonicMs();
    this.#noneOverdueUntil = Math.min(this.#noneOverdueUntil, pending.deadline + graceMs);
  }

  /**
   * Sends a request that a node answers at once. The answer only updates {@link heardAt}, and does not show that the node serves requests.
   */
  ping(): void {
    if (this.#state !== 'open' || this.#pingId !== undefined) return;
    this.#pingId = this.#sent.nextId();
    this.#pingedAt = this.#clock.monotonicMs();
    this.#link.send(encodeFrame({ ...greeting, operationId: this.#pingId }, { type: 'topology-request' }));
  }

  /** @param reason passed to the pending requests */
  close(reason = 'the client was closed', cause?: LossCause): void {
    this.#lose(reason, cause);
  }

  #sayHello(): void {
    try {
      this.#link.send(encodeFrame(greeting, this.#handlers.hello()));
    } catch (error) {
      // Building the hello reads the token, and throws if the token is missing or unreadable.
      this.#lose(messageOf(error));
    }
  }

  get #isFull(): boolean {
    return this.#sentBytes >= windowBytes;
  }

  #send(pending: PendingRequest, waiter: Waiter): void {
    pending.operationId = this.#sent.nextId();
    pending.sentAt = this.#clock.monotonicMs();
    let frame: Uint8Array | undefined;
    let bytes: number | undefined;
    let isScan: boolean;
    try {
      const message = waiter.message(pending);
      isScan = message.type === 'scan';
      pending.kind = hedgedKindOf(message);
      const header = waiter.header(pending.operationId);
      bytes = this.#pages?.add(header, message, this.#release);
      bytes ??= (frame = encodeTraced(header, message, header.traceparent, this.#link.framePool)).length;
      if (header.deadlineMs > 0) pending.deadline = pending.sentAt + header.deadlineMs;
    } catch (error) {
      waiter.unsendable(error, pending);
      return;
    }
    pending.bytes = bytes + overheadBytes;
    this.#sent.add(pending);
    this.#sentBytes += pending.bytes;
    if (pending.kind !== undefined) this.speedAt(pending.kind)?.asked(pending.sentAt);
    if (frame === undefined) return;
    this.#pages?.flush();
    // Flush a scan request at once, so that the node prepares the next page while decoding the current page blocks the event loop.
    this.#link.send(frame, isScan);
  }

  /** Ends a request that a page has taken, and could not encode. */
  #withdraw(operationId: number, error: unknown): void {
    const pending = this.#sent.get(operationId);
    if (pending === undefined) return;
    this.#sent.delete(pending);
    this.#sentBytes -= pending.bytes;
    if (pending.kind !== undefined) this.speedAt(pending.kind)?.failed(pending.sentAt);
    pending.waiter?.unsendable(error, pending);
    if (this.isOpen) this.#sendUnsent();
  }

  #sendUnsent(): void {
    for (const pending of this.#unsent) {
      if (this.#isFull) return;
      this.#unsent.delete(pending);
      if (pending.waiter !== undefined) this.#send(pending, pending.waiter);
    }
  }

  #receive(chunk: Uint8Array): void {
    this.#heardAt = this.#clock.monotonicMs();
    try {
      const frames = this.#decoder.push(chunk);
      this.isMidFrame = frames.length === 0;
      for (const frame of frames) this.#take(frame);
    } catch (error) {
      this.#lose(messageOf(error), error instanceof OtherCluster ? 'other-cluster' : undefined);
    }
  }

  #take(frame: Frame): void {
    if (this.#state === 'closed') return;
    // With operation id 0, an error says why the node will close the connection. It may come before the node's hello.
    const isUnauthenticated = frame.message.type === 'error' && frame.message.code === 'UNAUTHENTICATED';
    if (frame.message.type === 'error' && frame.header.operationId === 0) {
      return this.#lose(`the node refused: ${frame.message.message}`, refusals.get(frame.message.code));
    }
    if (this.#state === 'greeting') {
      this.#greet(frame.message);
      return;
    }
    if (frame.header.operationId === this.#pingId) {
      if (this.#isPingOverdue(this.#heardAt)) this.#behindAt = this.#heardAt;
      this.#pingId = undefined;
      this.#lagMs = this.#heardAt - this.#pingedAt;
      return;
    }
    const pending = this.#sent.get(frame.header.operationId);
    const ageMs = pending === undefined ? Number.POSITIVE_INFINITY : this.#heardAt - pending.sentAt;
    this.#quickestMs = Math.min(this.#quickestMs, ageMs);
    const ms = clockIn(frame.header);
    this.#handlers.heard(frame.header, ms === undefined ? undefined : { ms, ageMs });
    if (pending === undefined) return;
    this.#sent.delete(pending);
    this.lastAnswered = pending.sentAt;
    this.#sentBytes -= pending.bytes;
    const speed = pending.kind === undefined ? undefined : this.speedAt(pending.kind);
    if (frame.message.type === 'error' && !isTooLarge(frame.message)) speed?.failed(pending.sentAt);
    else speed?.answered(pending.sentAt, this.#heardAt, hasHedged(frame.message));
    this.#lagMs = Math.min(this.#lagMs, ageMs);
    if (this.#sent.size === 0) this.#noneOverdueUntil = Number.POSITIVE_INFINITY;
    if (this.#unsent.size > 0) this.#sendUnsent();
    if (isUnauthenticated && !this.#isOutdated) {
      this.#isOutdated = true;
      this.#handlers.outdated();
    }
    pending.waiter?.answered(frame, pending);
    if (this.#isOutdated && this.#sent.size + this.#unsent.size === 0) this.#lose('the token is no longer valid');
  }

  #greet(message: Message): void {
    if (message.type !== 'hello') throw new Error(`needed a hello first, got ${message.type}`);
    this.#release = releaseOf(message);
    if (this.#release < oldestRelease) return this.#lose(tooOld, 'too-old');
    this.#handlers.checkHello(message);
    // The handler may have closed this session, if it is a spare link that is no longer needed.
    if (this.#state === 'closed') return;
    this.#greeting.cancel();
    this.#state = 'open';
    this.#sendUnsent();
  }

  #lose(reason: string, cause?: LossCause): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#greeting.cancel();
    this.#pages?.flush();
    this.#link.close();
    const sent = this.#sent.all().sort((a, b) => a.operationId - b.operationId);
    const lost = [...sent, ...this.#unsent];
    this.#sent.clear();
    this.#unsent.clear();
    this.#handlers.closed(reason, cause);
    for (const pending of lost) pending.waiter?.lost(reason, cause, pending);
  }
}

/** A request at one node, from `ask` until its answer. */
export interface PendingRequest {
  readonly session: Session;
  /** Undefined once the request is abandoned. */
  waiter: Waiter | undefined;
  /** Identifies the request in its session. It is 0 until the request is sent, which also sets the fields below. */
  operationId: number;
  /** The bytes that the request takes of the window. */
  bytes: number;
  /** The deadline that the node got, or else the moment when the request was abandoned, in monotonic milliseconds. */
  deadline: number | undefined;
  sentAt: number;
  kind: RequestKind | undefined;
}

const tooOld =
  `it runs a release before 0.${oldestRelease}.0: upgrade the nodes first, ` +
  `either one by one through 0.${oldestRelease}.0, or by stopping all of them and starting the new release`;

const refusals: ReadonlyMap<string, LossCause> = new Map([
  ['UNAUTHENTICATED', 'unauthenticated'],
  ['ORIGIN_REFUSED', 'unauthenticated'],
  ['IDENTITY_MISMATCH', 'other-cluster'],
]);

const greeting: FrameHeader = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };
