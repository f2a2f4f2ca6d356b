/**
 * Watches of single keys. All watches of a client in one keyspace share one subscription at one node. Each holds only the newest state
 * that its consumer has not taken yet.
 */
import type { Version } from '@kv/quorum';
import { type KeyPoll, type Message, type ReadState, Subscription, type WatchReply } from '@kv/wire';
import { isNews, markOf, mayMissPurgeAfterMs, nameOfBytes, NewestStates, type StateMark } from '@kv/wire/internal';
import { abortError } from '../routing/call-context.ts';
import { Poller, type PollerDependencies, pollWaitMs } from '../routing/poller.ts';
import type { Verdict } from '../routing/request.ts';
import { onAbort } from '../routing/signals.ts';
import type { Route } from '../routing/topology-view.ts';
import type { KvError } from '../values/errors.ts';
import { noAnswer } from './verdict.ts';

export interface WatchOptions {
  /** Ends the watch: the iteration throws `ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /** Gets the error of each value that cannot be decoded. The watch then leaves this value out. */
  readonly onUnreadable?: ((error: KvError) => void) | undefined;
  /**
   * Gets `true` when the watch may be missing changes, because no node answers or too few replicas do. It gets `false` when the watch
   * goes on. The watches of single keys in one keyspace stall together.
   */
  readonly onStalled?: ((isStalled: boolean) => void) | undefined;
}

/** Returns a function that calls `onStalled` only when the stalled state changes. */
export function stallReporter({ onStalled }: WatchOptions): (isStalled: boolean) => void {
  let wasStalled = false;
  return (isStalled) => {
    if (isStalled !== wasStalled && onStalled) onStalled(isStalled);
    wasStalled = isStalled;
  };
}

export interface WatchDependencies extends PollerDependencies {
  /** Estimates the nodes' time, in milliseconds since 1970. */
  readonly nowMs: () => number;
  /** Makes all later stamps of this client higher than this version. */
  readonly observed: (version: Version) => void;
}

/** A state, with the rules of the keyspace in which it was read. */
export interface WatchedState {
  readonly state: ReadState;
  readonly route: Route;
}

/** The state of one `watch` iteration over one key. */
class KeyWatch {
  /** False until a poll has included the key. Replies to earlier polls may have states from before the watch began. */
  isAsked = false;
  /** True if the client was disconnected so long that it may have missed a deletion, and the purge of its tombstone. */
  mayBePurged = false;
  #isStalled = false;
  readonly #order = new NewestStates();
  #last: StateMark | undefined;
  #lastKeyspaceId: number | undefined;
  #newest: WatchedState | undefined;
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  stall(isStalled: boolean): void {
    if (isStalled !== this.#isStalled) this.#wake?.();
    this.#isStalled = isStalled;
  }

  offer(watched: WatchedState, readsLocally: boolean): void {
    if (!this.isAsked) return;
    if (readsLocally && !this.#order.admits(`${watched.route.keyspaceId}`, watched.state, this.mayBePurged)) return;
    this.mayBePurged = false;
    this.#newest = watched;
    this.#wake?.();
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake?.();
  }

  async next(stalls: (isStalled: boolean) => void): Promise<WatchedState> {
    for (;;) {
      // The callback may abort the watch, so it runs before the check for a failure.
      stalls(this.#isStalled);
      if (this.#failure !== undefined) throw this.#failure.error;
      const newest = this.#newest;
      this.#newest = undefined;
      // A new keyspace may have taken the name. Its versions cannot be compared with the versions of the old keyspace.
      if (
        newest !== undefined &&
        (newest.route.keyspaceId !== this.#lastKeyspaceId || isNews(this.#last, newest.state))
      ) {
        this.#last = markOf(newest.state);
        this.#lastKeyspaceId = newest.route.keyspaceId;
        return newest;
      }
      await new Promise<void>((wake) => (this.#wake = wake));
    }
  }
}

/** The watched keys of one keyspace. */
export class KeyWatches {
  readonly #dependencies: WatchDependencies;
  readonly #keyspace: string;
  /** Keyed by the name of the key. */
  readonly #watches = new Map<string, Set<KeyWatch>>();
  readonly #subscription: Subscription<WatchReply & { readonly route: Route }>;
  #poller: Poller | undefined;
  /** When a node last answered without being stalled, in milliseconds since 1970. */
  #heardAt = 0;
  #wasStalled = false;

  constructor(dependencies: WatchDependencies, keyspace: string) {
    this.#dependencies = dependencies;
    this.#keyspace = keyspace;
    this.#subscription = new Subscription({
      waitMs: pollWaitMs,
      ask: (poll, isWanted) => this.#ask(poll, isWanted),
      answered: (reply) => this.#deliver(reply, reply.route),
      failed: (error, resume) => {
        for (const name of this.#watches.keys()) this.#fail(name, error);
        resume();
      },
    });
  }

  get isIdle(): boolean {
    return this.#watches.size === 0;
  }

  /** @throws KvError */
  async *states(key: Uint8Array, options: WatchOptions): AsyncGenerator<WatchedState, void, undefined> {
    const { signal } = options;
    const stalls = stallReporter(options);
    if (signal?.aborted === true) throw abortError({ signal });
    const name = nameOfBytes(key);
    const watch = new KeyWatch();
    this.#poller ??= new Poller(this.#dependencies, this.#keyspace, key);
    this.#watches.set(name, (this.#watches.get(name) ?? new Set()).add(watch));
    this.#subscription.add(name, key);
    // An abort unsubscribes at once, because the consumer may never call `next()` again.
    const forgetSignal = onAbort(signal, () => {
      this.#remove(name, watch);
      watch.fail(abortError({ signal }));
    });
    try {
      for (;;) yield await watch.next(stalls);
    } finally {
      forgetSignal();
      this.#remove(name, watch);
    }
  }

  #remove(name: string, watch: KeyWatch): void {
    const watches = this.#watches.get(name);
    if (watches?.delete(watch) !== true || watches.size > 0) return;
    this.#watches.delete(name);
    this.#subscription.remove(name);
  }

  /** Fails the watches of a key, except those that began after the failed poll: they get a new poll. */
  #fail(name: string, error: unknown): void {
    for (const watch of this.#watches.get(name) ?? []) {
      if (!watch.isAsked) continue;
      this.#remove(name, watch);
      watch.fail(error);
    }
  }

  async #ask(poll: KeyPoll, isWanted: () => boolean): Promise<WatchReply & { readonly route: Route }> {
    for (const key of poll.add) for (const watch of this.#watches.get(nameOfBytes(key)) ?? []) watch.isAsked = true;
    // Do not retry once no watch is left. The poll would only unsubscribe, and the node drops an idle watcher by itself.
    const mayRetry = (): boolean => isWanted() && this.#watches.size > 0;
    const stalls = (isStalled: boolean): void => this.#noteStall(isStalled);
    const [reply, route] = await (this.#poller as Poller).ask({
      message: { type: 'watch', ...poll },
      judge,
      mayRetry,
      stalls,
    });
    return { route, ...reply };
  }

  #noteStall(isStalled: boolean): void {
    const now = this.#dependencies.nowMs();
    const wasAway = now - this.#heardAt > mayMissPurgeAfterMs;
    if (!isStalled) this.#heardAt = now;
    if (!wasAway && !isStalled && !this.#wasStalled) return;
    this.#wasStalled = isStalled;
    for (const watches of this.#watches.values()) {
      for (const watch of watches) {
        watch.mayBePurged ||= wasAway;
        watch.stall(isStalled);
      }
    }
  }

  #deliver({ states, refused }: WatchReply, route: Route): void {
    for (const { key, code, message } of refused) {
      const verdict = noAnswer({ type: 'error', code, message });
      if (verdict.type !== 'settled') this.#fail(nameOfBytes(key), verdict.error);
    }
    const readsLocally = this.#dependencies.topology().readsLocally(route.keyspaceId);
    for (const state of states) {
      if (state.version !== undefined) this.#dependencies.observed(state.version);
      for (const watch of this.#watches.get(nameOfBytes(state.key)) ?? []) watch.offer({ state, route }, readsLocally);
    }
  }
}

function judge(answer: Message): Verdict<WatchReply> {
  return answer.type === 'watch-reply' ? { type: 'settled', result: answer } : noAnswer(answer);
}
