/** Takes a lock: waits until the lock's key has no value, and then writes the key on the condition that it still has none. */
import { needsStrongKeyspace } from '@kv/wire/internal';
import type { Entry } from '../operations/entry-reader.ts';
import { abortError } from '../routing/call-context.ts';
import { onAbort } from '../routing/signals.ts';
import { atCaller, closedError, KvError, messageOf } from '../values/errors.ts';
import { invalidTtl } from '../values/expiry.ts';
import { type Key, ownKey } from '../values/key.ts';
import { checkOptions, optionNames, wrongNumber } from '../values/option-names.ts';
import { checkTimeout } from '../values/options.ts';
import { millisecondsOf, type TemporalDuration } from '../values/temporal.ts';
import { HeldLock, type Lock } from './held-lock.ts';
import { type LockDependencies, LockKey, type LockStore } from './lock-key.ts';

export interface LockOptions {
  /**
   * How long the lock outlives a holder that stops renewing it, from 100 milliseconds to a day. Default 10,000. With a shorter time, others
   * take over sooner. With a longer time, the holder survives longer outages.
   */
  readonly ttlMs?: number | TemporalDuration | undefined;
  /** Ends the wait with `ABORTED`. It has no effect on a lock that is held. */
  readonly signal?: AbortSignal | undefined;
  /** Ends the wait with `TIMEOUT`. Default: `lock` waits for ever, and `tryLock` has the timeout of the client. */
  readonly timeoutMs?: number | TemporalDuration | undefined;
  /** Identifies the holder of the lock, such as the address of a leader. The value of the key is `{ id, holder }`. */
  readonly holder?: string | undefined;
}

const defaultTtlMs = 10_000;
const [minTtlMs, maxTtlMs] = [100, 86_400_000];

/** The locks of one keyspace. */
export class Locks {
  readonly #store: LockStore;
  readonly #dependencies: LockDependencies;

  constructor(store: LockStore, dependencies: LockDependencies) {
    this.#store = store;
    this.#dependencies = dependencies;
  }

  /** @param waits if false, returns undefined while the lock is held. @throws KvError */
  async acquire(name: Key, options: LockOptions, waits: boolean): Promise<Lock | undefined> {
    const { ports, closed } = this.#dependencies;
    const { ttlMs, timeoutMs = waits ? undefined : this.#dependencies.timeoutMs } = checkLockOptions(options);
    const { signal, holder } = options;
    if (signal?.aborted === true) throw abortError({ signal });
    if (closed.aborted) throw closedError();
    const key = new LockKey(this.#store, this.#dependencies, ownKey(name), ttlMs, holder);
    const wait: Wait = { key, waits, stop: new AbortController(), obstacle: 'the cluster did not answer' };
    const timedOut = (): void =>
      wait.stop.abort(new KvError('TIMEOUT', `no lock within ${timeoutMs} ms: ${wait.obstacle}`));
    const timer = timeoutMs === undefined ? undefined : ports.timers.set(timeoutMs, timedOut);
    const forgetSignal = onAbort(signal, () => wait.stop.abort(abortError({ signal })));
    const forgetClient = onAbort(closed, () => wait.stop.abort(closedError()));
    let lock: Lock | undefined;
    try {
      lock = await this.#take(wait);
      return lock;
    } catch (error) {
      throw atCaller(wait.stop.signal.aborted ? wait.stop.signal.reason : error);
    } finally {
      timer?.cancel();
      forgetSignal();
      forgetClient();
      if (lock === undefined && wait.mayHold === true) await key.remove();
    }
  }

  async #take(wait: Wait): Promise<Lock | undefined> {
    const { key, stop } = wait;
    for (;;) {
      if (stop.signal.aborted) throw stop.signal.reason as KvError;
      try {
        const free = await this.#whenFree(wait);
        if (free === undefined) return undefined;
        // The write is not abortable, because only its outcome tells whether there is a lock to remove.
        const lease = await key.write(free.version as string);
        wait.mayHold = true;
        const isUsable = this.#dependencies.ports.clock.monotonicMs() < lease.endsAt;
        if (isUsable && !stop.signal.aborted) return new HeldLock(key, this.#dependencies, lease);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (error.outcome === 'unknown') wait.mayHold = true;
        if (error.code === 'CONFLICT') continue;
        const isDelayed = error.code === 'LOCK_DELAYED';
        if (isDelayed && !wait.waits) return undefined;
        if (!error.retryable && !isDelayed) throw error;
        wait.obstacle = messageOf(error);
        await key.pause(key.retryMs, stop.signal);
      }
    }
  }

  /**
   * Returns the entry once the lock is free. It reads before it watches, because a read fails over from a silent node sooner. Each try
   * opens a new watch: a reused watch may have skipped the states of another holder, and would then not report "no value" again.
   */
  async #whenFree(wait: Wait): Promise<Entry<Uint8Array> | undefined> {
    const { key } = wait;
    const { name } = this.#store;
    const { signal } = wait.stop;
    const present = await this.#store.getEntry(key.name, { signal });
    if (!this.#dependencies.isStrong(name)) {
      throw new KvError('NOT_SUPPORTED', needsStrongKeyspace('a lock', name));
    }
    if (key.isFree(present)) return present;
    if (!wait.waits) return undefined;
    wait.obstacle = 'somebody else holds it';
    for await (const entry of this.#store.watch(key.name, { signal })) if (key.isFree(entry)) return entry;
    return undefined;
  }
}

/** The state of one call that waits for a lock. */
interface Wait {
  readonly key: LockKey;
  readonly waits: boolean;
  /** Stops the wait. The abort reason becomes the error of the call. */
  readonly stop: AbortController;
  /** Why the call has no lock yet. */
  obstacle: string;
  /** True once a write of the lock may have been applied, so that a failed call must remove the lock. */
  mayHold?: boolean;
}

/** Returns the times in milliseconds. */
function checkLockOptions(options: LockOptions): { ttlMs: number; timeoutMs: number | undefined } {
  checkOptions(options, optionNames.lock);
  const { ttlMs: ttl = defaultTtlMs, timeoutMs: timeout, holder = '' } = options;
  const timeoutMs = timeout === undefined ? undefined : checkTimeout(timeout);
  const exactMs = millisecondsOf('the ttlMs of a lock', ttl, invalidTtl);
  const ttlMs = typeof exactMs === 'number' ? Math.ceil(exactMs) : exactMs;
  if (typeof holder !== 'string') throw new KvError('INVALID_OPTION', `holder must be text, got ${typeof holder}`);
  if (!(Number.isInteger(ttlMs) && ttlMs >= minTtlMs && ttlMs <= maxTtlMs)) {
    throw wrongNumber(`the ttlMs of a lock must be a number from ${minTtlMs} to ${maxTtlMs}`, ttlMs, 'INVALID_TTL');
  }
  return { ttlMs, timeoutMs };
}
