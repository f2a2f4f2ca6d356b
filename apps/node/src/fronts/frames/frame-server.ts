/**
 * The server side of connections of frames. Peers and SDKs connect and send a hello, and then their frames go to the member.
 * An error on a connection ends only that connection.
 */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import type { Caller, ClusterNode } from '@kv/cluster-node';
import { AckSender, isPadding, type RecurringFaults } from '@kv/cluster-node/internal';
import type { Hello } from '@kv/wire';
import { Problem } from '../../base/problem-details.ts';
import { type ConnectionLimiter, noConnectionLimit } from '../../network/connection-limiter.ts';
import {
  Connection,
  type ConnectionHandlers,
  helloFrame,
  keepAliveMs,
  refuseConnection,
} from '../../network/connection.ts';
import { linkTime } from '../../network/link-time.ts';
import { acceptUpgrade, writeProblem } from '../../network/upgrade.ts';
import { budgetOwnerOf } from '../../security/budget-owner.ts';
import { ClientSession } from './client-session.ts';

export type ServedMember = Pick<ClusterNode, 'hello' | 'checkHello' | 'receive' | 'serve' | 'admission'>;

export interface FrameServerDependencies {
  /** Gets the hello of each caller that `admit` has accepted, before the member checks it. */
  readonly met?: (hello: Hello) => void;
  /** Undefined until the member is open. */
  member(): ServedMember | undefined;
  /** Logs broken connections. */
  readonly faults: Pick<RecurringFaults, 'report'>;
  /** Called when bytes arrive from this member. */
  heard(member: string): void;
  /** Tracks which connections are in use. A member's connection always is. Default: no limit. */
  readonly limiter?: Pick<ConnectionLimiter, 'begin' | 'end' | 'countClosing'>;
  /** A member has opened this connection. Called before its first frame is received. */
  readonly connected?: (member: string, socket: Socket) => void;
  /** False once the member has been removed. Default: true. */
  readonly isMember?: (member: string) => boolean;
  /** Authenticates the sender of a hello. Default: every caller may do everything. @throws Problem UNAUTHENTICATED */
  readonly admit?: ((socket: Duplex, hello: Hello) => Caller) | undefined;
  /** The name of a member, for the log. Default: its id. */
  readonly nameOf?: (id: string) => string;
  /** How long a connection may take to say hello. */
  readonly helloTimeoutMs?: number;
  /** How long answers may wait for a client without any progress. */
  readonly unreadTimeoutMs?: number;
}

/**
 * How long queued answers may make no progress. With a longer timeout, clients that do not read tie up memory for longer. With a shorter
 * one, a client on a slow network loses its connection when many large answers are sent together.
 */
const defaultUnreadTimeoutMs = 20_000;
/** The number of progress checks per unread timeout. The server counts checks, not time, because a paused process sends nothing. */
const maxStalledChecks = 20;
/**
 * Node.js sends all queued answers in one write, and reports no progress until the write ends. So the timeout is extended by its own length
 * for each multiple of this many queued bytes.
 */
const bytesPerTimeout = 4 * 1024 * 1024;
/** The maximum number of connections that may wait for the member to open. */
const maxEarly = 256;

/**
 * How long a member's old connection stays open for frames in transit, after the member has opened a new one. The server must close it,
 * because a firewall may have dropped the member's close. A connection with only padding is a probe, and replaces no connection.
 */
const replacedLingerMs = 10_000;

/** A connection that waits to be served. */
interface Arrival {
  readonly socket: Duplex;
  /** Returns the stream that carries the frames. */
  accept(): Duplex;
  refuse(problem: Problem): void;
  /** Throws to reject a hello. */
  readonly check?: (hello: Hello) => void;
}

export class FrameServer {
  readonly #dependencies: FrameServerDependencies;
  readonly #connections = new Set<Connection>();
  readonly #clients = new Map<Connection, ClientSession>();
  /** The member at the other end of each connection that is not a client's. */
  readonly #peers = new Map<Connection, Pick<Hello, 'nodeId' | 'generation'>>();
  /** Connections that came before the member was open. */
  #early: Arrival[] = [];
  #refusing = false;
  readonly #progressTimer: NodeJS.Timeout;

  constructor(dependencies: FrameServerDependencies) {
    this.#dependencies = dependencies;
    const { unreadTimeoutMs = defaultUnreadTimeoutMs } = dependencies;
    this.#progressTimer = setInterval(() => {
      this.#endUnread(unreadTimeoutMs);
      this.#endFormer();
    }, unreadTimeoutMs / maxStalledChecks).unref();
  }

  get connections(): number {
    return this.#connections.size;
  }

  /** The number of client requests in progress. */
  get requests(): number {
    return [...this.#clients.values()].reduce((sum, client) => sum + client.requests, 0);
  }

  /**
   * Takes over a connection that asked for frames. A connection that arrives before the member is open waits for it.
   */
  upgrade(socket: Duplex, head: Buffer): void {
    socket.on('error', () => undefined);
    const accept = (): Duplex => {
      acceptUpgrade(socket, head);
      return socket;
    };
    this.#arrive({ socket, accept, refuse: (problem) => writeProblem(socket, problem) });
  }

  /**
   * Like {@link upgrade}, for a stream of frames inside another protocol.
   * @param socket identifies the caller
   * @param check throws to refuse a hello
   */
  take(socket: Duplex, stream: Duplex, check: (hello: Hello) => void): void {
    stream.on('error', () => undefined);
    this.#arrive({ socket, accept: () => stream, refuse: (problem) => refuseConnection(stream, problem), check });
  }

  /** Refuses a stream of frames without sending this node's hello. */
  turnAway(stream: Duplex, reason: Error): void {
    stream.on('error', () => undefined);
    refuseConnection(stream, reason);
    this.#lost(undefined, reason);
  }

  /** Call it when the member is open: it serves the connections that waited. */
  open(): void {
    for (const arrival of this.#early.splice(0)) this.#arrive(arrival);
  }

  /** Refuses further connections and requests. Requests in progress continue. */
  refuse(): void {
    this.#refusing = true;
    this.open();
    for (const client of this.#clients.values()) client.stop();
  }

  /** Ends every connection after its queued frames have been sent. */
  close(): void {
    this.refuse();
    clearInterval(this.#progressTimer);
    for (const connection of this.#connections) connection.end();
  }

  #endUnread(timeoutMs: number): void {
    for (const connection of this.#connections) {
      const allowedChecks = maxStalledChecks * (1 + connection.queuedBytes / bytesPerTimeout);
      if (connection.checkProgress() < allowedChecks) continue;
      this.#limiter.countClosing('unread');
      connection.destroy(new Error(`the client read no answer for ${timeoutMs} ms`));
    }
  }

  /**
   * Closes the connections of removed members. A member that was removed while frozen still has its connections, and nobody dials it. It
   * learns of its removal when it reconnects and its hello is refused.
   */
  #endFormer(): void {
    for (const [connection, { nodeId }] of this.#peers) {
      if (this.#dependencies.isMember?.(nodeId) !== false) continue;
      this.#peers.delete(connection);
      connection.end();
    }
  }

  /** Ends the connections that the member has opened before this one. */
  #endReplaced(latest: Connection, hello: Hello): void {
    if (!this.#peers.has(latest)) return;
    for (const [connection, { nodeId, generation }] of this.#peers) {
      if (connection === latest) return;
      if (nodeId !== hello.nodeId || generation !== hello.generation) continue;
      this.#peers.delete(connection);
      linkTime.timers.set(replacedLingerMs, () => connection.destroy());
    }
  }

  get #limiter(): NonNullable<FrameServerDependencies['limiter']> {
    return this.#dependencies.limiter ?? noConnectionLimit;
  }

  #arrive(arrival: Arrival): void {
    const member = this.#dependencies.member();
    if (member !== undefined && !this.#refusing) this.#serve(member, arrival);
    else if (!this.#refusing && this.#early.length < maxEarly) this.#early.push(arrival);
    else arrival.refuse(new Problem('NOT_READY', 'this node is starting or stopping'));
  }

  #serve(member: ServedMember, arrival: Arrival): void {
    const { socket } = arrival;
    // The socket may have closed while it waited. Then no event would ever remove its connection.
    if (socket.destroyed) return;
    if (socket instanceof Socket) socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
    let receive: (frame: Uint8Array) => void = () => undefined;
    let who: Pick<Hello, 'role' | 'nodeId'> | undefined;
    let caller: Caller | undefined;
    let acks: AckSender | undefined;
    const handlers: ConnectionHandlers = {
      check: (hello) => {
        arrival.check?.(hello);
        caller = this.#admit(member, socket, hello);
        this.#dependencies.met?.(hello);
        member.checkHello(hello);
      },
      opened: (hello) => {
        who = hello;
        receive = this.#receiverFor(member, hello, { connection, socket, caller });
        if (hello.role === 'node') acks = new AckSender(linkTime, (count) => connection.acknowledge(count));
      },
      read: (bytes) => {
        acks?.read(bytes);
        if (who?.role === 'node') this.#dependencies.heard(who.nodeId);
      },
      frame: (frame) => receive(frame),
      closed: (error) => {
        acks?.stop();
        this.#connections.delete(connection);
        this.#clients.delete(connection);
        this.#peers.delete(connection);
        if (error !== undefined) this.#lost(who, error);
      },
    };
    const hello = helloFrame(member.hello('node'));
    const connection = new Connection(arrival.accept(), hello, handlers, this.#dependencies.helloTimeoutMs);
    this.#connections.add(connection);
  }

  /** @throws the error that is sent to the caller */
  #admit(member: ServedMember, socket: Duplex, hello: Hello): Caller | undefined {
    const { admit, isMember } = this.#dependencies;
    try {
      return admit?.(socket, hello);
    } catch (error) {
      // A certificate may name only a host, and the cluster forgets the host of a former member, so authentication fails. Tell that member
      // that it is no longer a member, or it would retry forever.
      const isTrusted = socket instanceof TLSSocket && socket.authorized;
      if (isTrusted && hello.role === 'node' && isMember?.(hello.nodeId) === false) member.checkHello(hello);
      throw error;
    }
  }

  /** Logs a lost connection. Members are logged separately, but clients together, because they are many and their ids change. */
  #lost(who: Pick<Hello, 'role' | 'nodeId'> | undefined, error: Error): void {
    if (who === undefined) this.#limiter.countClosing('hello');
    const { faults, nameOf = (id: string) => id } = this.#dependencies;
    const end = who?.role === 'node' ? nameOf(who.nodeId) : (who?.role ?? 'unknown');
    const code = 'code' in error ? String(error.code) : error.message;
    faults.report('connection-lost', { end, code }, { reason: error.message });
  }

  #receiverFor(
    member: ServedMember,
    hello: Hello,
    { connection, socket, caller }: { connection: Connection; socket: Duplex; caller: Caller | undefined },
  ): (frame: Uint8Array) => void {
    const limiter = this.#limiter;
    if (hello.role === 'client') {
      const use = { begin: () => limiter.begin(socket), end: () => limiter.end(socket) };
      const serve: ServedMember['serve'] = (frame, reply, client) =>
        member.serve(frame, reply, client, caller, hello.codecs, hello.highestProtocol);
      const budget = member.admission.client(budgetOwnerOf(caller, (socket as Socket).remoteAddress));
      const session = new ClientSession(connection, { serve }, budget, use);
      this.#clients.set(connection, session);
      return (frame) => session.receive(frame);
    }
    const from = hello.nodeId;
    limiter.begin(socket);
    this.#peers.set(connection, { nodeId: from, generation: hello.generation });
    this.#dependencies.connected?.(from, socket as Socket);
    let isInUse = false;
    return (frame) => {
      if (!isInUse && !isPadding(frame)) {
        isInUse = true;
        this.#endReplaced(connection, hello);
      }
      member.receive(from, frame);
    };
  }
}
