/**
 * The conversation with one node over one link: a hello each way, then requests and their answers, in any order. Once a
 * window of bytes is unanswered nothing more is sent, the last frame being sent whole, and the rest as answers come: a
 * request that waits here has certainly not been carried out, which nobody could say of one that waits in a socket. A
 * plain object over the link: it knows no socket.
 */
import {
  clockIn,
  encodeFrame,
  encodeTraced,
  features,
  type Frame,
  FrameDecoder,
  type FrameHeader,
  type Hello,
  type Message,
  OpenRequests,
} from '@kv/wire';
import { messageOf } from './errors.ts';
import { traceWith, understoodWith } from './older-nodes.ts';
import { graceMs, OwedAnswers } from './owed-answers.ts';
import type { ClientPorts, Clock, Link, Timer } from './ports.ts';
import type { ToldClock } from './write-clock.ts';

/**
 * Why a session ended, where that changes what its requests do next.
 * `stranger`: the node does not know who this client is. `other-cluster`: the node is no member. In both cases it did nothing.
 * `replaced`: the link was dead, and a new one to the same node is open.
 */
export type LossCause = 'stranger' | 'other-cluster' | 'replaced';

/** The node that said hello belongs to another cluster. */
export class OtherCluster extends Error {}

export interface SessionHandlers {
  hello(): Hello;
  /** Throws when the node is not one that this client wants to talk to. */
  checkHello(theirs: Hello): void;
  /**
   * Every frame that arrives, before its answer is handed out.
   * @param clock `undefined`: the node has none to go by yet
   */
  heard(header: FrameHeader, clock: ToldClock | undefined): void;
  /** The token of its hello is not valid any more: nothing new is to be asked of it. It closes once all is answered. */
  outdated(): void;
  /** Called once, before the requests under way are told. */
  closed(reason: string, cause: LossCause | undefined): void;
}

export interface AskedHeader extends FrameHeader {
  /** Of the span because of which it is asked, if somebody records that. */
  readonly traceparent?: string | undefined;
}

/**
 * Sends requests and waits for their answers. For each request, the session calls exactly one of `answered`, `lost` and `unsendable`, or
 * none of them once the request is forgotten.
 */
export interface Waiter {
  /** Called when it leaves, so that one which was not called for was never sent: what waits must not be out of date by then. */
  message(asked: Asked): Message;
  /** Called next. */
  header(operationId: number): AskedHeader;
  answered(frame: Frame, asked: Asked): void;
  lost(reason: string, cause: LossCause | undefined, asked: Asked): void;
  /** The request cannot be written as a frame: nothing was sent. */
  unsendable(error: unknown): void;
}

/**
 * Bytes of requests that were sent and not answered. Higher: faster for many large values at once; lower: less is in doubt when
 * a node is slow. By its defaults a node lets in 32 MiB of one connection, and counts a write with three replicas four times
 * and 2 KiB beside: a quarter of that, less the last one that is sent, never meets a refusal.
 */
const windowBytes = 7 * 1024 * 1024;
/** What a request counts in the window beside its frame. */
const overheadBytes = 512;

/** How long a node may take to accept a link and to say hello, unless `connect` has more time. */
export const usualGreetingMs = 2000;

export class Session {
  readonly address: string;
  readonly #handlers: SessionHandlers;
  readonly #link: Link;
  readonly #decoder = new FrameDecoder();
  readonly #greeting: Timer;
  /** Requests that were sent and not answered. */
  readonly #sent = new OpenRequests<Asked>();
  /** What those count in the window. */
  #sentBytes = 0;
  /** Requests that were not sent, in the order of asking. Invariant of an open session: empty unless the window is full. */
  readonly #unsent = new Set<Asked>();
  /** To those of the sent ones for which nobody waits any more. */
  readonly #owed = new OwedAnswers();
  #quickestMs = Number.POSITIVE_INFINITY;
  readonly #clock: Clock;
  #state: 'greeting' | 'open' | 'closed' = 'greeting';
  #features = 0;
  #isOutdated = false;
  #heardAt: number;
  /** The operation id of the last {@link ping}. */
  #pingId: number | undefined;

  constructor(ports: ClientPorts, address: string, handlers: SessionHandlers, greetWithinMs: number = usualGreetingMs) {
    this.address = address;
    this.#handlers = handlers;
    this.#clock = ports.clock;
    this.#heardAt = ports.clock.monotonicMs();
    const late = (): void => this.#lose(`no hello in ${greetWithinMs} ms`);
    this.#greeting = ports.timers.set(greetWithinMs, late);
    this.#link = ports.transport.open(address, {
      opened: () => this.#sayHello(),
      received: (chunk) => this.#receive(chunk),
      closed: (reason) => this.#lose(reason),
    });
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** When the node last said anything, in monotonic milliseconds; before it did, when the session began. */
  get heardAt(): number {
    return this.#heardAt;
  }

  /** The bytes of requests that were sent and not answered: they may still be on their way. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** The shortest time that an answer took, infinite before the first: what distance costs, however busy the node is. */
  get quickestMs(): number {
    return this.#quickestMs;
  }

  /**
   * Whether the session is of no use any more: an answer for which nobody waits is overdue, and the window is full or the node has said
   * nothing for {@link graceMs}. The operating system may need a quarter of an hour to notice that a node is gone.
   */
  get isStuck(): boolean {
    // Each request asks, and nearly always nothing is owed: then the clock need not be read.
    if (!this.#owed.areAny) return false;
    const now = this.#clock.monotonicMs();
    return (this.#isFull || now - this.#heardAt > graceMs) && this.#owed.isOverdue(now);
  }

  /**
   * Sends a request, now or as soon as the node said hello and has answered enough of what it was asked before. Not after
   * the session closed.
   */
  ask(waiter: Waiter): Asked {
    const asked: Asked = { session: this, waiter, operationId: 0, bytes: 0, deadline: undefined, sentAt: 0 };
    if (this.#state === 'open' && !this.#isFull) this.#send(asked, waiter);
    else this.#unsent.add(asked);
    return asked;
  }

  /** Tells nobody of its answer. What was sent still counts until it is answered: forgetting it here does not spare the node. */
  forget(asked: Asked): void {
    this.#unsent.delete(asked);
    if (this.#sent.get(asked.operationId) !== asked) return;
    asked.waiter = undefined;
    this.#owed.add(asked.operationId, asked.deadline ?? this.#clock.monotonicMs());
  }

  /** Asks for something that a node answers at once. The answer only moves {@link heardAt}: it does not show that the node serves. */
  ping(): void {
    this.#pingId = this.#sent.nextId();
    this.#link.send(encodeFrame({ ...greeting, operationId: this.#pingId }, { type: 'topology-request' }));
  }

  /** @param reason told to whoever waits for an answer */
  close(reason = 'the client was closed', cause?: LossCause): void {
    this.#lose(reason, cause);
  }

  #sayHello(): void {
    try {
      this.#link.send(encodeFrame(greeting, this.#handlers.hello()));
    } catch (error) {
      // There may be no token where it should be.
      this.#lose(messageOf(error));
    }
  }

  get #isFull(): boolean {
    return this.#sentBytes >= windowBytes;
  }

  #send(asked: Asked, waiter: Waiter): void {
    asked.operationId = this.#sent.nextId();
    asked.sentAt = this.#clock.monotonicMs();
    let frame: Uint8Array;
    let isScan: boolean;
    try {
      const message = understoodWith(this.#features, waiter.message(asked));
      isScan = message.type === 'scan';
      const header = waiter.header(asked.operationId);
      const trace = header.traceparent && traceWith(this.#features, header.traceparent);
      frame = encodeTraced(header, message, trace, this.#link.framePool);
      if (header.deadlineMs > 0) asked.deadline = asked.sentAt + header.deadlineMs;
    } catch (error) {
      waiter.unsendable(error);
      return;
    }
    asked.bytes = frame.length + overheadBytes;
    this.#sent.add(asked);
    this.#sentBytes += asked.bytes;
    // Whoever reads a page keeps the event loop, while the next one is to be on its way.
    this.#link.send(frame, isScan);
  }

  #clockIn(header: FrameHeader, ageMs: number): ToldClock | undefined {
    if ((this.#features & features.deadlines) === 0) return { ms: header.stamp.ms, isTime: false, ageMs };
    const ms = clockIn(header);
    return ms === undefined ? undefined : { ms, isTime: true, ageMs };
  }

  #sendUnsent(): void {
    for (const asked of this.#unsent) {
      if (this.#isFull) return;
      this.#unsent.delete(asked);
      if (asked.waiter !== undefined) this.#send(asked, asked.waiter);
    }
  }

  #receive(chunk: Uint8Array): void {
    this.#heardAt = this.#clock.monotonicMs();
    try {
      for (const frame of this.#decoder.push(chunk)) this.#take(frame);
    } catch (error) {
      this.#lose(messageOf(error), error instanceof OtherCluster ? 'other-cluster' : undefined);
    }
  }

  #take(frame: Frame): void {
    if (this.#state === 'closed') return;
    // To no request of ours: the node says why it is about to end the connection, before its own hello or after it.
    const isStranger = frame.message.type === 'error' && frame.message.code === 'UNAUTHENTICATED';
    if (frame.message.type === 'error' && frame.header.operationId === 0) {
      return this.#lose(`the node refused: ${frame.message.message}`, refusals.get(frame.message.code));
    }
    if (this.#state === 'greeting') {
      this.#greet(frame.message);
      return;
    }
    if (frame.header.operationId === this.#pingId) return;
    const asked = this.#sent.get(frame.header.operationId);
    const ageMs = asked === undefined ? Number.POSITIVE_INFINITY : this.#heardAt - asked.sentAt;
    this.#handlers.heard(frame.header, this.#clockIn(frame.header, ageMs));
    if (asked === undefined) return;
    this.#sent.delete(asked);
    this.#sentBytes -= asked.bytes;
    this.#quickestMs = Math.min(this.#quickestMs, this.#heardAt - asked.sentAt);
    if (asked.waiter === undefined) this.#owed.answered(asked.operationId);
    if (this.#unsent.size > 0) this.#sendUnsent();
    if (isStranger && !this.#isOutdated) {
      this.#isOutdated = true;
      this.#handlers.outdated();
    }
    asked.waiter?.answered(frame, asked);
    if (this.#isOutdated && this.#sent.size + this.#unsent.size === 0) this.#lose('its token is not valid any more');
  }

  #greet(message: Message): void {
    if (message.type !== 'hello') throw new Error(`needed a hello first, got ${message.type}`);
    this.#handlers.checkHello(message);
    // The handler has closed a spare link that is not needed any more.
    if (this.#state === 'closed') return;
    this.#features = message.features;
    this.#greeting.cancel();
    this.#state = 'open';
    this.#sendUnsent();
  }

  #lose(reason: string, cause?: LossCause): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#greeting.cancel();
    this.#link.close();
    const sent = this.#sent.all().sort((a, b) => a.operationId - b.operationId);
    const lost = [...sent, ...this.#unsent];
    this.#sent.clear();
    this.#unsent.clear();
    this.#owed.clear();
    this.#handlers.closed(reason, cause);
    for (const asked of lost) asked.waiter?.lost(reason, cause, asked);
  }
}

/** A request at one node, from when it is asked until it is answered. */
export interface Asked {
  readonly session: Session;
  /** `undefined`: nobody waits for the answer any more. */
  waiter: Waiter | undefined;
  /** 0 until it is sent, as all that follows. */
  operationId: number;
  /** What it counts in the window. */
  bytes: number;
  /** By when the node was told to answer, in monotonic milliseconds. */
  deadline: number | undefined;
  sentAt: number;
}

const refusals: ReadonlyMap<string, LossCause> = new Map([
  ['UNAUTHENTICATED', 'stranger'],
  ['IDENTITY_MISMATCH', 'other-cluster'],
]);

const greeting: FrameHeader = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };
