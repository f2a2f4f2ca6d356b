/** The keys that one client watches in one keyspace. */
import { nameOfBytes } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { KeyWatcher } from '../../cluster/calls/long-polls.ts';
import type { GotState } from './found-state.ts';
import type { KeyListener, OwnerSubscriptions } from './owner-subscriptions.ts';
import { readAgain, type Signal } from './signals.ts';
import { StateReader, type StateReaderParts, type TrackedKey, type WatchContext } from './state-reader.ts';

export type ClientKeysParts = StateReaderParts<GotState> & Uses<'deadlineClock'>;

export class ClientKeys implements KeyWatcher<GotState>, KeyListener {
  /** The keys that were refused for lack of memory. They stay here until the next reply reports them. */
  readonly refused: Uint8Array[] = [];
  readonly #parts: ClientKeysParts;
  readonly #owners: OwnerSubscriptions;
  readonly #reader: StateReader<GotState>;
  /** The first deadline of each key, in milliseconds since 1970. An expiry writes nothing, so no owner signals it. */
  readonly #deadlines = new Map<TrackedKey, number>();

  constructor(parts: ClientKeysParts, owners: OwnerSubscriptions, context: WatchContext) {
    this.#parts = parts;
    this.#owners = owners;
    this.#reader = new StateReader(parts, context);
    this.#reader.onRead = (tracked, { values }) => {
      const first = Math.min(...values.map(({ deadline = Number.POSITIVE_INFINITY }) => deadline));
      if (Number.isFinite(first)) this.#deadlines.set(tracked, first);
      else this.#deadlines.delete(tracked);
    };
  }

  get size(): number {
    return this.#reader.tracked.size;
  }

  get hasNews(): boolean {
    return this.#reader.hasStates;
  }

  get isStalled(): boolean {
    return this.#reader.unreadable !== undefined;
  }

  has(key: Uint8Array): boolean {
    return this.#reader.tracked.has(nameOfBytes(key));
  }

  /** The next state of the key comes from a read that begins after this call. */
  add(key: Uint8Array): void {
    const name = nameOfBytes(key);
    this.#forget(name);
    const tracked = this.#reader.track(name, key);
    if (tracked === undefined) {
      this.#owners.remove(name, this);
      this.refused.push(key);
      return;
    }
    this.#owners.add(name, tracked.key, this);
    this.#reader.signal(tracked, readAgain);
  }

  remove(key: Uint8Array): void {
    const name = nameOfBytes(key);
    this.#forget(name);
    this.#owners.remove(name, this);
  }

  signal(name: string, signal: Signal): void {
    const tracked = this.#reader.tracked.get(name);
    if (tracked !== undefined) this.#reader.signal(tracked, signal);
  }

  take(): GotState[] {
    return this.#reader.take();
  }

  tick(): void {
    if (this.#deadlines.size === 0) return this.#reader.tick();
    const nowMs = this.#parts.deadlineClock();
    for (const [tracked, deadline] of this.#deadlines) {
      if (deadline > nowMs) continue;
      this.#deadlines.delete(tracked);
      this.#reader.signal(tracked, readAgain);
    }
    this.#reader.tick();
  }

  close(): void {
    for (const name of this.#reader.tracked.keys()) this.#owners.remove(name, this);
    this.#reader.close();
  }

  #forget(name: string): void {
    const tracked = this.#reader.tracked.get(name);
    if (tracked === undefined) return;
    this.#deadlines.delete(tracked);
    this.#reader.forget(tracked);
  }
}
