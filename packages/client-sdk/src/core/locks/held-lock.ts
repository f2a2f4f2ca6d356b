/** A lock that this client holds. It renews itself until it is released or lost. */
import { onAbort } from '../routing/signals.ts';
import type { Timer } from '../transport/ports.ts';
import { closedError, KvError, messageOf } from '../values/errors.ts';
import type { Key } from '../values/key.ts';
import type { Lease, LockDependencies, LockKey } from './lock-key.ts';

export interface Lock extends AsyncDisposable {
  readonly name: Key;
  /**
   * The fencing token: higher than that of every earlier holder of this lock, and below 2^63. Pass it to whatever the
   * lock protects, which must refuse tokens below the highest that it has seen.
   */
  readonly token: bigint;
  /**
   * Aborts when the holder must stop. Its reason is a KvError: `LOCK_LOST`, `CLOSED`, or `ABORTED` after a release. It
   * aborts before the lock expires, unless this process is paused or the clocks of the cluster jump.
   */
  readonly signal: AbortSignal;
  /**
   * Releases the lock. Returns false if the lock was already lost, or if the cluster did not answer, in which case the lock expires by
   * itself. Idempotent.
   */
  release(): Promise<boolean>;
}

/** The watch starts after this delay, so a lock that is released sooner needs no watch. It equals the minimum time to live. */
const watchAfterMs = 100;

export class HeldLock implements Lock {
  readonly name: Key;
  readonly token: bigint;
  readonly #key: LockKey;
  readonly #ports: LockDependencies['ports'];
  readonly #over = new AbortController();
  /** Aborting this controller ends the pause before the next renewal. */
  #pause = new AbortController();
  readonly #forgetClient: () => void;
  readonly #endBound: () => void;
  #lease: Lease;
  #expiry: Timer | undefined;
  /** The error of the last renewal, if it failed. */
  #failure: unknown;
  #released: Promise<boolean> | undefined;

  constructor(key: LockKey, dependencies: LockDependencies, lease: Lease) {
    const { ports, closed } = dependencies;
    this.name = key.name;
    // The token is the timestamp of the version. In a strong key it rises with every write, even after a tombstone was purged.
    this.token = BigInt(`0x${lease.version.slice(0, 16)}`);
    this.#key = key;
    this.#ports = ports;
    this.#lease = lease;
    this.#endBound = dependencies.boundLatency(lease.othersWithinMs);
    this.#forgetClient = onAbort(closed, () => this.#end(closedError()));
    this.#extend(lease);
    void this.#renewAlways();
    void this.#watch();
  }

  get signal(): AbortSignal {
    // Check the expiry here too, because synchronous work may have kept the expiry timer from firing.
    if (this.#ports.clock.monotonicMs() >= this.#lease.endsAt) this.#expire();
    return this.#over.signal;
  }

  release(): Promise<boolean> {
    this.#end(new KvError('ABORTED', 'the lock was released'));
    return (this.#released ??= this.#key.remove(this.#lease.version));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  async #renewAlways(): Promise<void> {
    const { clock } = this.#ports;
    const { signal } = this.#over;
    /**
     * Undefined after a conflict, so that the version is read again: an earlier renewal may have been applied although its answer was lost.
     */
    let version: string | undefined = this.#lease.version;
    for (let renewAt = this.#lease.renewAt; ;) {
      await this.#key.pause(renewAt - clock.monotonicMs(), this.#pause.signal);
      if (signal.aborted) return;
      if (this.#pause.signal.aborted) this.#pause = new AbortController();
      try {
        version ??= await this.#key.ownVersion(signal);
        if (version === undefined) return this.#end(new KvError('LOCK_LOST', 'the lock has expired or was removed'));
        this.#extend(await this.#key.write(version, this.#lease.endsAt, signal));
        ({ version, renewAt } = this.#lease);
      } catch (error) {
        this.#failure = error;
        if (!(error instanceof KvError && (error.retryable || error.code === 'CONFLICT'))) return this.#expire();
        if (error.code === 'CONFLICT') version = undefined;
        renewAt = clock.monotonicMs() + (error.code === 'CONFLICT' ? 0 : this.#key.retryMs);
      }
    }
  }

  /**
   * Renews at once if the key is deleted or its keyspace is replaced, so that the holder learns of the loss before the next holder begins.
   */
  async #watch(): Promise<void> {
    const { signal } = this.#over;
    await this.#key.pause(watchAfterMs, signal);
    if (signal.aborted) return;
    // Ignore a failure of the watch. It triggers an immediate renewal too, which shows whether the lock is still held.
    await this.#key.whenTaken(signal).catch(() => undefined);
    this.#pause.abort();
  }

  #extend(lease: Lease): void {
    const { clock, timers } = this.#ports;
    this.#lease = lease;
    this.#failure = undefined;
    this.#expiry?.cancel();
    if (!this.#over.signal.aborted)
      this.#expiry = timers.set(Math.max(0, lease.endsAt - clock.monotonicMs()), () => this.#expire());
  }

  #expire(): void {
    if (this.#over.signal.aborted) return;
    const cause = this.#failure;
    const why = cause === undefined ? ' in time' : `: ${messageOf(cause)}`;
    this.#end(new KvError('LOCK_LOST', `the lock could not be renewed${why}`, { cause }));
  }

  /** Ends the lock with this reason. Only the first call has an effect. */
  #end(reason: KvError): void {
    this.#expiry?.cancel();
    this.#forgetClient();
    this.#endBound();
    this.#over.abort(reason);
    this.#pause.abort();
  }
}
