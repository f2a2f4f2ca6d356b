/**
 * The one outgoing connection to a peer. It opens with the first frame, and reopens after it broke. It only carries
 * frames to the peer: the peer's frames arrive on the connection that the peer opened.
 *
 * idle ──send──▶ connecting ──hello──▶ open ──lost──▶ backoff ──send, or a reply waits──▶ connecting …
 */
import { isIP, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { decodeFrame, type Hello } from '@kv/wire';
import { splitAddress } from '../config/listen-address.ts';
import { Connection, keepAliveMs, refusedBecause } from '../network/connection.ts';
import { type DialedTls, dialUpgrade } from '../network/upgrade.ts';
import { PeerRoute } from './peer-route.ts';

export interface PeerLinkHandlers {
  /** This end's hello, as a frame. */
  hello(): Uint8Array;
  /** Undefined: the peer speaks plain HTTP. */
  tls?(): DialedTls | undefined;
  /**
   * Throws if the node that answers is not the peer.
   * @param dialed the link's address, or undefined if the dial went to the IP address from which the peer had connected
   */
  checkHello(theirs: Hello, dialed: string | undefined): void;
  /** The peer refused this node. @param epoch the peer's epoch, or 0 */
  refused(code: string, epoch: number): void;
  /** Frames can be sent, for the first time or again. */
  made(): void;
  /** Frames may have been lost. Repeated if later frames cannot be sent. Never called synchronously from `send`. */
  lost(reason: string): void;
}

const connectTimeoutMs = 2000;
const minBackoffMs = 50;
/** A higher value saves attempts to reach a dead machine. A lower one notices sooner that it is back. */
const maxBackoffMs = 1000;
/**
 * The connection to a slow peer is dropped if more bytes wait for it. This is a last resort: the member stops sending
 * requests at half of this (option `peerQueueBytes`).
 */
const maxQueuedBytes = 64 * 1024 * 1024;
/** A connection counts as dead if requests get no answer for this long, even if TCP reports no error. */
const stallMs = 4000;
/** After a pause of this process, the link waits this long for unread frames before it calls the peer silent. */
const recheckMs = 100;
/**
 * A reply waits this long for a connection, even through a failed attempt. The peer has sent its request on a connection of its own, so it
 * would not learn of the loss, and would wait until its deadline. A lost request fails at once instead.
 */
const keepRepliesMs = 3000;
/** The longest backoff while frames arrive from the peer. */
const heardBackoffMs = 100;

interface Waiting {
  readonly frame: Uint8Array;
  /** Until this time the frame outlasts a failed attempt to connect. */
  readonly keptUntil: number;
}

export class PeerLink {
  readonly address: string;
  readonly #handlers: PeerLinkHandlers;
  readonly #now: () => number;
  readonly #route = new PeerRoute();
  #connection: Connection | undefined;
  #abort: (() => void) | undefined;
  /** Frames that wait for the connection. Invariant: empty while it is open. */
  #waiting: Waiting[] = [];
  #waitingBytes = 0;
  #failures = 0;
  /** Set while replies wait for the end of the backoff. */
  #redial: NodeJS.Timeout | undefined;
  #lostAt = 0;
  #backoffUntil = 0;
  /** When the first request was sent since the last frame from the peer. */
  #unansweredSince: number | undefined;
  /** When the link first noticed that the answer is overdue. */
  #suspectedAt: number | undefined;
  /** True if the peer last refused this node after its hello. Then its next hello does not prove that it accepts. */
  #isRefused = false;
  /** True if the last connection stalled. Then only an answer proves that the link works again. */
  #isSilent = false;
  #openSince = 0;
  #closed = false;
  #announced = false;

  /** @param now monotonic milliseconds */
  constructor(address: string, handlers: PeerLinkHandlers, now: () => number) {
    this.address = address;
    this.#handlers = handlers;
    this.#now = now;
  }

  /** Bytes that wait for the connection to open, or in its buffers. */
  get queuedBytes(): number {
    return this.#waitingBytes + (this.#connection?.queuedBytes ?? 0);
  }

  /** The flags are those of `Transport.send`. */
  send(frame: Uint8Array, isAsked: boolean, isReply: boolean): void {
    const now = this.#now();
    if (this.#isStalled(now)) {
      this.#isSilent = true;
      this.#lose(`nothing came back for ${stallMs} ms`);
    }
    if (this.#closed) return;
    if (this.#connection?.isOpen === true) return this.#pass(this.#connection, frame, now, isAsked);
    if (this.#connection === undefined && this.#abort === undefined) {
      if (now >= this.#backoffUntil) this.#connect();
      else if (isReply) this.#connectAfterBackoff();
      else return this.#announce('the peer could not be reached');
    }
    this.#waiting.push({ frame, keptUntil: isReply ? now + keepRepliesMs : now });
    this.#waitingBytes += frame.length;
    if (this.#waitingBytes <= maxQueuedBytes) return;
    this.#takeWaiting();
    this.#lose(`more than ${maxQueuedBytes} bytes wait for the peer`);
  }

  /** Call it when a frame arrives from the peer, on any connection. */
  heard(): void {
    this.#clearStall();
    this.#route.heard();
    if (!this.#isRefused) this.#endBackoffBy(this.#lostAt + heardBackoffMs);
    if (!this.#isSilent) return;
    this.#isSilent = false;
    if (this.#connection?.isOpen === true && !this.#isRefused) this.#accepted();
  }

  /**
   * Ends the backoff: the peer has connected to this node, so it runs and waits for answers.
   * @param source the IP address from which it has connected
   */
  wake(source: string | undefined): void {
    const hasName = isIP(splitAddress(this.address).host) === 0;
    const hasMoved = hasName && source !== undefined && this.#route.connectedFrom(source);
    // The old address may drop packets, and then only a timeout would end the connection or the dial.
    if (hasMoved && (this.#connection ?? this.#abort) !== undefined) this.#lose(`the peer has moved to ${source}`);
    this.#endBackoffBy(0);
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#redial);
    this.#abort?.();
    this.#connection?.end();
  }

  #clearStall(): void {
    this.#unansweredSince = undefined;
    this.#suspectedAt = undefined;
  }

  #isStalled(now: number): boolean {
    if (this.#unansweredSince === undefined || now - this.#unansweredSince <= stallMs) return false;
    this.#suspectedAt ??= now;
    return now - this.#suspectedAt >= recheckMs;
  }

  #pass(connection: Connection, frame: Uint8Array, now: number, isAsked: boolean): void {
    if (this.#isRefused && now - this.#openSince > maxBackoffMs) this.#accepted();
    connection.send(frame);
    if (isAsked) this.#unansweredSince ??= now;
    if (connection.queuedBytes > maxQueuedBytes) this.#lose(`more than ${maxQueuedBytes} bytes wait for the peer`);
  }

  #keepOnlyFreshReplies(): void {
    const now = this.#now();
    this.#waiting = this.#waiting.filter(({ keptUntil }) => keptUntil > now);
    this.#waitingBytes = this.#waiting.reduce((sum, { frame }) => sum + frame.length, 0);
  }

  #endBackoffBy(at: number): void {
    if (at >= this.#backoffUntil) return;
    this.#backoffUntil = at;
    if (this.#redial !== undefined) this.#connectAfterBackoff();
  }

  #connectAfterBackoff(): void {
    clearTimeout(this.#redial);
    this.#redial = setTimeout(() => this.#connect(), Math.max(0, this.#backoffUntil - this.#now())).unref();
  }

  #connect(): void {
    clearTimeout(this.#redial);
    this.#redial = undefined;
    this.#keepOnlyFreshReplies();
    const target = { ...splitAddress(this.address), lookup: this.#route.nextLookup() };
    const dialing = dialUpgrade(target, this.#handlers.tls?.(), connectTimeoutMs, {
      upgraded: ({ socket, head }) => {
        this.#abort = undefined;
        if (head.length > 0) socket.unshift(head);
        if (socket instanceof Socket) socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
        this.#open(socket);
      },
      failed: (error) => this.#lose(error.message),
    });
    this.#abort = () => dialing.cancel();
  }

  #open(socket: Duplex): void {
    const connection: Connection = new Connection(socket, this.#handlers.hello(), {
      check: (hello) => this.#handlers.checkHello(hello, this.#route.usesSource ? undefined : this.address),
      opened: () => {
        this.#route.reached((socket as Socket).remoteAddress);
        this.#flush(connection);
      },
      frame: (frame) => this.#hear(connection, frame),
      closed: (error) => {
        if (this.#connection === connection) this.#lose(error?.message ?? 'the peer closed the connection');
      },
    });
    this.#connection = connection;
  }

  /** The peer sends only a refusal on this connection. */
  #hear(connection: Connection, frame: Uint8Array): void {
    const { header, message } = decodeFrame(frame);
    if (message.type !== 'error' || this.#connection !== connection) return;
    this.#isRefused = true;
    this.#handlers.refused(message.code, header.epoch);
    this.#lose(refusedBecause(message).message);
  }

  #accepted(): void {
    this.#isRefused = false;
    this.#failures = 0;
    this.#handlers.made();
  }

  #flush(connection: Connection): void {
    const now = this.#now();
    this.#openSince = now;
    if (!this.#isRefused && !this.#isSilent) this.#accepted();
    // The next request shows whether the peer answers.
    for (const { frame } of this.#takeWaiting()) this.#pass(connection, frame, now, false);
  }

  #takeWaiting(): Waiting[] {
    const frames = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    return frames;
  }

  /** Drops the connection and its queued frames except replies, and starts the backoff. */
  #lose(reason: string): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#abort?.();
    this.#abort = undefined;
    connection?.destroy();
    this.#keepOnlyFreshReplies();
    this.#clearStall();
    const rest = Math.min(maxBackoffMs, minBackoffMs * 2 ** this.#failures);
    this.#failures += 1;
    this.#lostAt = this.#now();
    this.#backoffUntil = this.#lostAt + rest * (0.5 + Math.random() / 2);
    if (this.#waiting.length > 0 && !this.#closed) this.#connectAfterBackoff();
    this.#announce(reason);
  }

  #announce(reason: string): void {
    if (this.#announced || this.#closed) return;
    this.#announced = true;
    setImmediate(() => {
      this.#announced = false;
      if (!this.#closed) this.#handlers.lost(reason);
    });
  }
}
