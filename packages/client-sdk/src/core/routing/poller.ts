/**
 * Sends the long polls of one watcher. It stays with one node, which holds the watcher, until that node fails or cannot reach the owners,
 * or is not in the data centre or rack that the client uses. Polls bypass the send queue and never hedge, because they are slow by design.
 * They are retried for as long as the watch lasts.
 *
 * It tries the nodes round-robin, whereas a request picks the node with the fewest attempts. After a long outage a new node would have the
 * lowest count for a long time, and would get every poll even if it is dead.
 */
import type { Stamp } from '@kv/quorum';
import type { Message } from '@kv/wire';
import { nameOfBytes } from '@kv/wire/internal';
import type { Compression } from '../transport/compression.ts';
import type { Peers } from '../transport/peers.ts';
import type { ClientPorts } from '../transport/ports.ts';
import type { Session } from '../transport/session.ts';
import { closedError, KvError } from '../values/errors.ts';
import { backoffMs } from './attempts.ts';
import { abortError, CallContext } from './call-context.ts';
import type { Home } from './home.ts';
import type { KeyspaceSeeker } from './keyspace-seeker.ts';
import { lostLinkError, unsendableError, type Verdict } from './request.ts';
import { onAbort, pause } from './signals.ts';
import type { Route, TopologyView } from './topology-view.ts';

export interface PollerDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'timers' | 'random'>;
  readonly compression?: Pick<Compression, 'plainAnswer'> | undefined;
  readonly home?: Pick<Home, 'callsBack'> | undefined;
  readonly peers: Pick<Peers, 'at' | 'bestFirst'>;
  readonly seeker: Pick<KeyspaceSeeker, 'idOf' | 'seek'>;
  readonly stamp: () => Stamp;
  readonly topology: () => TopologyView;
  readonly replaced: (tried: () => readonly string[]) => KvError | undefined;
}

export interface Poll<Reply> {
  readonly message: Message & { readonly waitMs: number };
  readonly judge: (answer: Message) => Verdict<Reply>;
  readonly signal?: AbortSignal | undefined;
  /** Once this returns false, a failed attempt rejects the poll. Default: always true. */
  readonly mayRetry?: () => boolean;
  /** Called after each reply with whether the node is stalled, and with `true` after several failed attempts in a row. */
  readonly stalls?: (isStalled: boolean) => void;
}

/** How long a poll waits for news. A node that dies silently is noticed soon after this. */
export const pollWaitMs = 5000;
/** The time for an answer, in addition to the wait. */
const answerWithinMs = 5000;
/**
 * A node gets a ping if its answer is this late. The poller leaves a node that ignores the ping for twice this time plus two round trips.
 */
const pingAfterMs = 500;
/** A stalled watcher changes its node at most once in this time, because a key may be unreadable at every node. */
const moveEveryMs = 10_000;
/**
 * How long the poller waits before it moves to a node that can read a key. Its current node retries the key every second, and may recover
 * meanwhile.
 */
const rereadMs = 2000;
/**
 * The longest time for which a watcher stays away from a node in the client's rack that seems to work. The time doubles with each return,
 * because the node may answer and yet be cut off from the owners.
 */
const maxAwayMs = 600_000;
/** The number of other nodes that one probe asks for an unreadable key. */
const probedNodes = 2;

interface PollReply {
  readonly stalled: boolean;
  readonly unreadable?: Uint8Array;
}

export class Poller {
  readonly #dependencies: PollerDependencies;
  readonly #keyspace: string;
  readonly #near: Uint8Array;
  #address: string | undefined;
  /** The data centre that the client used at the last poll. */
  #dataCentre: string | undefined;
  /** The nodes that the poller has left in this round. */
  readonly #tried = new Set<string>();
  /** When the poller last left a stalled node, or began to look for a better one. */
  #movedAt = Number.NEGATIVE_INFINITY;
  /** When the poller was last at the node in the client's rack. */
  #inRackAt = Number.NEGATIVE_INFINITY;
  #awayMs = moveEveryMs;
  /** Set while the node cannot read a key. `better` is a node that could read it at the time `at`. */
  #stall: { readonly key: string; better?: { readonly address: string; readonly at: number } } | undefined;

  /** @param near a key whose owners are tried first */
  constructor(dependencies: PollerDependencies, keyspace: string, near: Uint8Array) {
    this.#dependencies = dependencies;
    this.#keyspace = keyspace;
    this.#near = near;
  }

  /**
   * How long the next poll should wait. The wait is short while a key is unreadable, because the poller changes its node only between
   * polls.
   */
  get waitMs(): number {
    return this.#stall === undefined ? pollWaitMs : rereadMs / 2;
  }

  /** @throws KvError for a failure that no retry can fix */
  async ask<Reply extends PollReply>(poll: Poll<Reply>): Promise<[Reply, Route]> {
    const { home, ports, peers, replaced, topology } = this.#dependencies;
    /** The last keyspace id that a node did not know. */
    let gone: number | undefined;
    let rejections = 0;
    for (let failures = 0; ; failures += 1) {
      if (failures > 1) {
        poll.stalls?.(true);
        await pause(ports.timers, backoffMs(failures, ports.random), poll.signal);
      }
      throwIfAborted(poll);
      const route = await this.#route(gone, poll.signal);
      throwIfAborted(poll);
      if (failures > 0 && poll.mayRetry?.() === false) throw abortError({ signal: undefined });
      if (route === undefined) continue;
      if (
        this.#dataCentre !== topology().dataCentre ||
        home?.callsBack(this.#address, this.#keyspace) ||
        this.#returnsToRack(route)
      ) {
        this.#dataCentre = topology().dataCentre;
        this.#leave();
        this.#tried.clear();
      }
      const session = peers.at((this.#address ??= this.#choose(route) as string)).connect();
      if (session === undefined) throw closedError();
      const verdict = await this.#send(session, route, poll);
      if (verdict.type === 'settled') {
        poll.stalls?.(verdict.result.stalled);
        return [this.#heard(verdict.result, route, poll.signal), route];
      }
      const { error } = verdict;
      if (poll.mayRetry?.() === false) throw error;
      // A new keyspace may now have the same name. So the watch ends only if the topology no longer lists the name.
      if (error.code === 'UNKNOWN_KEYSPACE') gone = route.keyspaceId;
      // Tolerate two UNAUTHENTICATED errors, because a node may not know a new token yet.
      else if (verdict.type === 'refused' || (error.code === 'UNAUTHENTICATED' && ++rejections > 2)) throw error;
      const fatal = replaced(() => route.addresses);
      if (fatal !== undefined) throw fatal;
      this.#leave();
    }
  }

  /** Returns undefined while no node answers, or the voters cannot say whether the keyspace exists. @throws KvError UNKNOWN_KEYSPACE */
  async #route(gone: number | undefined, signal: AbortSignal | undefined): Promise<Route | undefined> {
    const { ports, seeker, topology } = this.#dependencies;
    const id = seeker.idOf(this.#keyspace);
    if (id === undefined || id === gone) {
      try {
        await seeker.seek(this.#keyspace, new CallContext(ports.clock.monotonicMs(), { signal }, answerWithinMs), gone);
      } catch (error) {
        if (error instanceof KvError && error.retryable) return undefined;
        throw error;
      }
    }
    return topology().route(this.#keyspace, this.#near, { name: 'r' }, 'node-in-rack');
  }

  /** True if the poller is at another node than the one in the client's rack, and should try that one again. */
  #returnsToRack({ addresses, startsInRack }: Route): boolean {
    if (startsInRack !== true) return false;
    const { peers, ports } = this.#dependencies;
    const now = ports.clock.monotonicMs();
    const peer = peers.at(addresses[0] as string);
    if (this.#address === undefined || this.#address === peer.address) this.#inRackAt = now;
    if (now < this.#inRackAt + this.#awayMs) return false;
    // Ranking the addresses dials those that have failed.
    if (peers.bestFirst(addresses)[0] !== peer.address || peer.hasFailed) return false;
    this.#inRackAt = now;
    this.#awayMs = Math.min(maxAwayMs, 2 * this.#awayMs);
    return true;
  }

  #choose({ addresses }: Route, except?: string): string | undefined {
    const candidates = this.#dependencies.peers.bestFirst(addresses).filter((address) => address !== except);
    if (candidates.every((address) => this.#tried.has(address))) this.#tried.clear();
    return candidates.find((address) => !this.#tried.has(address));
  }

  #leave(): void {
    if (this.#address !== undefined) this.#tried.add(this.#address);
    this.#address = this.#stall = undefined;
  }

  /**
   * Moves to another node if the reply shows a stall. The cursor cannot advance past an unreadable key, so a new node would send all later
   * changes again. The poller therefore moves only to a node that can read the key.
   */
  #heard<Reply extends PollReply>(reply: Reply, route: Route, signal: AbortSignal | undefined): Reply {
    const { stalled, unreadable } = reply;
    const now = this.#dependencies.ports.clock.monotonicMs();
    const key = unreadable && nameOfBytes(unreadable);
    if (key !== this.#stall?.key) this.#stall = key === undefined ? undefined : { key };
    const { better } = this.#stall ?? {};
    if (better !== undefined) {
      if (now < better.at + rereadMs) return reply;
      this.#leave();
      this.#address = better.address;
    } else if (stalled && now >= this.#movedAt + moveEveryMs) {
      this.#movedAt = now;
      if (unreadable === undefined) this.#leave();
      else void this.#probe(unreadable, route, signal);
    }
    return reply;
  }

  /** Looks for another node that can read the key. The probe's watcher needs no cleanup: a node drops watchers that are not polled. */
  async #probe(key: Uint8Array, route: Route, signal: AbortSignal | undefined): Promise<void> {
    const { ports, peers } = this.#dependencies;
    const stall = this.#stall;
    const keys = { add: [key], remove: [] };
    const message = { type: 'watch', watcher: 0, sequence: 1, received: 0, ...keys, waitMs: rereadMs } as const;
    // Treat a refusal as success. If the caller may not watch this single key, only moving to that node can show whether the node can read
    // it.
    const judge = (answer: Message): Verdict<boolean> => ({
      type: 'settled',
      result: answer.type === 'watch-reply' && answer.states.length + answer.refused.length > 0,
    });
    for (let probes = 0; probes < probedNodes && stall && stall === this.#stall && !signal?.aborted; probes += 1) {
      const address = this.#choose(route, this.#address);
      const session = address === undefined ? undefined : peers.at(address).connect();
      if (session === undefined) return;
      this.#tried.add(session.address);
      const verdict = await this.#send(session, route, { message, judge, signal });
      if (verdict.type !== 'settled' || !verdict.result) continue;
      stall.better = { address: session.address, at: ports.clock.monotonicMs() };
      return;
    }
  }

  #send<Reply>(session: Session, { epoch, keyspaceId }: Route, poll: Poll<Reply>): Promise<Verdict<Reply>> {
    const { ports, peers, stamp } = this.#dependencies;
    const { message, signal } = poll;
    const deadlineMs = message.waitMs + answerWithinMs;
    return new Promise((resolve) => {
      const end = (verdict: Verdict<Reply>): void => {
        timer.cancel();
        suspicion.cancel();
        forgetSignal();
        resolve(verdict);
      };
      const giveUp = (verdict: Verdict<Reply>): void => {
        session.forget(pending);
        end(verdict);
      };
      const forgetSignal = onAbort(signal, () => giveUp({ type: 'refused', error: abortError({ signal }) }));
      const foundSilent = (): void => {
        peers.at(session.address).foundSilent();
        giveUp(tryAgain(new KvError('TIMEOUT', `${session.address} did not answer in time`)));
      };
      const timer = ports.timers.set(deadlineMs, foundSilent);
      let suspicion = ports.timers.set(message.waitMs + pingAfterMs, () => {
        const { heardAt, quickestMs } = session;
        peers.at(session.address).checkLink();
        suspicion = ports.timers.set(Math.min(answerWithinMs, 2 * (pingAfterMs + quickestMs)), () => {
          if (session.heardAt === heardAt) foundSilent();
        });
      });
      const pending = session.ask({
        message: () => message,
        header: (operationId) => ({ operationId, epoch, keyspaceId, deadlineMs, stamp: stamp() }),
        answered: (frame) => end(this.#judge(poll, frame.message, session.address)),
        lost: (reason, cause) => end(tryAgain(lostLinkError(session.address, reason, cause))),
        unsendable: (cause) => end({ type: 'refused', error: unsendableError(cause) }),
      });
    });
  }

  /** If a value does not decompress, another node may have an intact copy. */
  #judge<Reply>({ message, judge }: Poll<Reply>, answer: Message, address: string): Verdict<Reply> {
    let plain: Message;
    try {
      plain = this.#dependencies.compression?.plainAnswer(answer, message, {}) ?? answer;
    } catch (cause) {
      return tryAgain(new KvError('REFUSED', `${address} sent a value that cannot be decompressed`, { cause }));
    }
    return judge(plain);
  }
}

function throwIfAborted({ signal }: Pick<Poll<never>, 'signal'>): void {
  if (signal?.aborted === true) throw abortError({ signal });
}

function tryAgain(error: KvError): Verdict<never> {
  return { type: 'try-again', error, harmless: true };
}
