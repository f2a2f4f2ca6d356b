/**
 * Turns the signals of one watcher into states. It reads each signalled key, and holds the new states until a poll takes them. While
 * they are not taken it stops reading, so a slow watcher holds little more than the names of its keys.
 */
import { copyBytes, isNews, markOf, maxPollItems, type StateMark } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { eventualVerdict, type EvidenceParts, ownerToAsk, strongVerdict } from './evidence.ts';
import { type FoundState, plainLengthOf } from './found-state.ts';
import type { Reads } from './shared-reads.ts';
import { earliestPosition, isCovered, newestSender, noSignals, type Signal, withSignal } from './signals.ts';

/** A watcher's part of the member's memory budget. */
export interface WatchMemory {
  /** Returns false, and takes nothing, if there is no room. */
  take(bytes: number): boolean;
  /** Like `take`, but for long-lived memory. It leaves space for states, and for the client's other requests. */
  keep(bytes: number): boolean;
  give(bytes: number): void;
}

export interface WatchContext {
  readonly keyspaceId: number;
  readonly memory: WatchMemory;
  /** The codecs in which the watcher accepts values. */
  readonly codecs: readonly number[] | undefined;
  /** Called when there is a new state to deliver. */
  readonly wake: () => void;
}

export interface StateReaderParts<State extends FoundState> extends EvidenceParts, Uses<'clock'> {
  readonly reads: Reads<State>;
}

export interface TrackedKey {
  readonly name: string;
  readonly key: Uint8Array;
  /** The last state that was read. */
  last: StateMark | undefined;
  /** The signals that wait for a read, at most one of each sender. */
  signals: readonly Signal[];
  /** The signals that caused the running read. Undefined if no read runs. */
  reading: readonly Signal[] | undefined;
  /** The signals that the waiting state answers. A cursor may pass them when that state is taken. */
  answered: readonly Signal[];
}

/** The next read of a key whose signals are still open. */
interface Retry {
  /** When the read is due, in monotonic milliseconds. */
  readonly at: number;
  /**
   * `behind`: an owner has accepted a version that the read did not find. An owner may commit that version at any time, and then die.
   * `unheard`: an owner has logged a version that the read did not find, and the read had no answer from that owner.
   * `early`: this member's clock is behind, so the read has found a value that has expired.
   */
  readonly because: 'failed' | 'behind' | 'unheard' | 'early';
  /** After a failure: the position that decides the key's place in the queue. */
  readonly position: number | undefined;
}

const retryMs = { failed: 1000, behind: 200, unheard: 200, early: 200 } as const;
/** The memory of a tracked key on its coordinator and its owners, in addition to the bytes of the key. */
const keyOverheadBytes = 768;
const stateOverheadBytes = 256;
/** No read begins while this many bytes of states wait. The running reads are limited to about the same amount. */
const windowBytes = 256 * 1024;
const maxReads = 256;
/** A reply has at most this many bytes of states, or a single larger one. */
const maxReplyBytes = 1024 * 1024;

export class StateReader<State extends FoundState> {
  /** Called after each successful read. */
  onRead: ((tracked: TrackedKey, state: State) => void) | undefined;
  /** Values with a deadline up to this time are not delivered, because their expiry may not be signalled again. */
  expiredByMs = 0;
  readonly #parts: StateReaderParts<State>;
  readonly #context: WatchContext;
  readonly #isStrong: boolean;
  readonly #tracked = new Map<string, TrackedKey>();
  /** The keys that have signals or a running read. */
  readonly #open = new Set<TrackedKey>();
  #queue = new Set<TrackedKey>();
  readonly #retries = new Map<TrackedKey, Retry>();
  /** The keys whose retry is `unheard`. They may wait for as long as an owner is down. */
  readonly #unheard = new Set<TrackedKey>();
  readonly #states = new Map<TrackedKey, State>();
  #stateBytes = 0;
  #reads = 0;
  #isPaused = false;
  /** The highest position of all signals so far. */
  #newestPosition = 0;
  #meanBytes = 16 * 1024;

  constructor(parts: StateReaderParts<State>, context: WatchContext) {
    this.#parts = parts;
    this.#context = context;
    this.#isStrong = parts.topology().keyspaceById(context.keyspaceId)?.mode === 'strong';
  }

  get tracked(): ReadonlyMap<string, TrackedKey> {
    return this.#tracked;
  }

  get open(): ReadonlySet<TrackedKey> {
    return this.#open;
  }

  get hasStates(): boolean {
    return this.#states.size > 0;
  }

  /** True if a read is running, or will soon be repeated. */
  get isReading(): boolean {
    return this.#reads + this.#retries.size > 0;
  }

  /** The key that has waited longest since a read of it failed. */
  get unreadable(): Uint8Array | undefined {
    for (const [{ key }, { because }] of this.#retries) if (because === 'failed') return key;
    return undefined;
  }

  /** Counts the open keys, but not those that wait for an owner because of the signals of other senders. */
  backlogOf(sender: string): number {
    let backlog = this.#open.size;
    for (const { signals } of this.#unheard) if (!signals.some(({ from }) => from === sender)) backlog -= 1;
    return backlog;
  }

  /** Calls `visit` for each signal whose state the watcher has not got yet. */
  forEachUntold(visit: (signal: Signal) => void): void {
    for (const { signals, reading } of this.#open) {
      signals.forEach(visit);
      reading?.forEach(visit);
    }
    for (const { answered } of this.#states.keys()) answered.forEach(visit);
  }

  /** Returns the tracked key, or undefined if there is no memory for a new one. */
  track(name: string, key: Uint8Array): TrackedKey | undefined {
    let tracked = this.#tracked.get(name);
    if (tracked !== undefined || !this.#context.memory.keep(bytesOfKey(key))) return tracked;
    tracked = {
      name,
      key: copyBytes(key),
      last: undefined,
      signals: noSignals,
      reading: undefined,
      answered: noSignals,
    };
    this.#tracked.set(name, tracked);
    return tracked;
  }

  /** Drops the key with its waiting state. The result of a running read is ignored. */
  forget(tracked: TrackedKey): void {
    this.#dropState(tracked);
    this.#tracked.delete(tracked.name);
    for (const keys of [this.#open, this.#queue, this.#retries, this.#unheard]) keys.delete(tracked);
    this.#context.memory.give(bytesOfKey(tracked.key));
  }

  /** Forgets idle keys, the oldest first, until at most `kept` keys are tracked. */
  forgetIdle(kept: number): void {
    for (const tracked of this.#tracked.values()) {
      if (this.#tracked.size <= kept) return;
      if (!this.#open.has(tracked) && !this.#states.has(tracked)) this.forget(tracked);
    }
  }

  signal(tracked: TrackedKey, signal: Signal): void {
    if (isCovered(signal, tracked.last)) return this.#noteAnswered(tracked, [signal]);
    tracked.signals = withSignal(tracked.signals, signal);
    this.#newestPosition = Math.max(this.#newestPosition, signal.after ?? 0);
    this.#open.add(tracked);
    if (tracked.reading !== undefined) return;
    this.#queue.add(tracked);
    this.#pump();
  }

  /** Collects signals, and begins no read until {@link resume}. */
  pause(): void {
    this.#isPaused = true;
  }

  /** Reads the keys of the oldest signals first, so that a cursor moves in all journals together. */
  resume(): void {
    this.#isPaused = false;
    const positionOf = (tracked: TrackedKey): number =>
      this.#retries.get(tracked)?.position ?? earliestPosition(tracked.signals);
    if (this.#queue.size > 1) this.#queue = new Set(sortedBy(this.#queue, positionOf));
    this.#pump();
  }

  /** Removes and returns the states for one reply. If some must stay, it takes those of the oldest signals. */
  take(limit: number = maxPollItems): State[] {
    const taken: State[] = [];
    const all = this.#states.keys();
    const waiting = this.#states.size > limit ? sortedBy(all, ({ answered }) => earliestPosition(answered)) : all;
    let bytes = 0;
    for (const tracked of waiting) {
      const state = this.#states.get(tracked) as State;
      bytes += bytesOfState(state);
      if (taken.length === limit || (taken.length > 0 && bytes > maxReplyBytes)) break;
      this.#dropState(tracked);
      tracked.answered = noSignals;
      taken.push(state);
    }
    if (!this.hasStates) this.#pump();
    return taken;
  }

  tick(): void {
    if (this.#open.size === 0) return;
    const now = this.#parts.clock.monotonicMs();
    const due: TrackedKey[] = [];
    for (const [tracked, { at, because }] of this.#retries) {
      if (at > now || tracked.reading) continue;
      if (because === 'unheard' && this.#ownerToAsk(tracked) === null) this.#retryLater(tracked, because);
      else if (because === 'failed') this.#queue.add(tracked);
      else due.push(tracked);
    }
    if (due.length > 0) this.#queue = new Set([...due, ...this.#queue]);
    this.#pump();
  }

  close(): void {
    for (const tracked of this.#tracked.values()) this.forget(tracked);
  }

  #pump(): void {
    if (this.#isPaused) return;
    const allowed = Math.min(maxReads, Math.ceil(windowBytes / this.#meanBytes));
    for (const tracked of this.#queue) {
      // A key that is read again holds the cursor back, so it must not wait until the later states are taken.
      const limit = this.#retries.has(tracked) ? 2 * windowBytes : windowBytes;
      if (this.#reads >= allowed || this.#stateBytes >= limit) return;
      this.#queue.delete(tracked);
      this.#read(tracked);
    }
  }

  #read(tracked: TrackedKey): void {
    const { clock, reads } = this.#parts;
    const { name, key, signals } = tracked;
    const retry = this.#retries.get(tracked);
    const confirms = retry?.because === 'behind' && retry.at <= clock.monotonicMs();
    const askFirst = (retry?.because === 'unheard' ? this.#ownerToAsk(tracked) : undefined) ?? newestSender(signals);
    tracked.reading = signals;
    tracked.signals = noSignals;
    this.#reads += 1;
    const done = (state: State | undefined): void => {
      this.#reads -= 1;
      if (this.#tracked.get(name) === tracked) this.#ended(tracked, state, confirms);
      this.#pump();
    };
    const { keyspaceId, codecs } = this.#context;
    reads.read({ keyspaceId, key, name, askFirst, confirms, codecs, done });
  }

  #ownerToAsk({ key, signals }: TrackedKey): string | null | undefined {
    return ownerToAsk(this.#parts, this.#context.keyspaceId, key, signals);
  }

  #ended(tracked: TrackedKey, state: State | undefined, isConfirmed: boolean): void {
    const asked = tracked.reading ?? noSignals;
    const isEarly = state?.values.some(({ deadline = Infinity }) => deadline <= this.expiredByMs) === true;
    const open = state === undefined || isEarly ? undefined : this.#judge(tracked, asked, state, isConfirmed);
    const unanswered = open ?? asked;
    const later = tracked.signals.filter((signal) => !isCovered(signal, tracked.last));
    this.#noteAnswered(tracked, asked);
    this.#noteAnswered(tracked, tracked.signals);
    tracked.reading = undefined;
    tracked.signals = later.length + unanswered.length === 0 ? noSignals : later.reduce(withSignal, unanswered);
    this.#unheard.delete(tracked);
    if (unanswered.length === 0) this.#retries.delete(tracked);
    else if (open === undefined) this.#retryLater(tracked, isEarly ? 'early' : 'failed');
    else this.#retryLater(tracked, this.#isStrong ? 'behind' : 'unheard');
    if (later.length > 0) this.#queue.add(tracked);
    else if (unanswered.length === 0) this.#open.delete(tracked);
    if (state !== undefined && open !== undefined) this.onRead?.(tracked, state);
  }

  /** Keeps the state if the watcher must get it. Returns the signals that stay open, or undefined if there is no memory for the state. */
  #judge(
    tracked: TrackedKey,
    asked: readonly Signal[],
    state: State,
    isConfirmed: boolean,
  ): readonly Signal[] | undefined {
    const { open, provesRemoval } = this.#isStrong
      ? strongVerdict(asked, state, isConfirmed)
      : eventualVerdict(this.#parts, this.#context.keyspaceId, asked, state);
    // Such a state is not remembered either, because a real removal would then seem to be known.
    const isWithheld = state.values.length === 0 && tracked.last === undefined && !provesRemoval;
    return isWithheld || this.#keep(tracked, state) ? open : undefined;
  }

  #retryLater(tracked: TrackedKey, because: Retry['because']): void {
    // A read that has failed may take long to fail again, so it goes behind the keys that are waiting now.
    const position = because === 'failed' ? this.#newestPosition : undefined;
    this.#retries.set(tracked, { at: this.#parts.clock.monotonicMs() + retryMs[because], because, position });
    if (because === 'unheard') this.#unheard.add(tracked);
  }

  #noteAnswered(tracked: TrackedKey, signals: readonly Signal[]): void {
    if (signals.length === 0 || !this.#states.has(tracked)) return;
    tracked.answered = tracked.answered.length === 0 ? signals : signals.reduce(withSignal, tracked.answered);
  }

  /** Returns false if there is no memory for the state. */
  #keep(tracked: TrackedKey, state: State): boolean {
    const bytes = bytesOfState(state);
    this.#meanBytes += (bytes - this.#meanBytes) / 8;
    if (isNews(tracked.last, state)) {
      if (!this.#context.memory.take(bytes)) return false;
      this.#dropState(tracked);
      this.#states.set(tracked, state);
      this.#stateBytes += bytes;
      this.#context.wake();
    } else if (state.values.length !== tracked.last?.values.length) return true;
    tracked.last = markOf(state);
    return true;
  }

  #dropState(tracked: TrackedKey): void {
    const state = this.#states.get(tracked);
    if (state === undefined) return;
    const bytes = bytesOfState(state);
    this.#states.delete(tracked);
    this.#stateBytes -= bytes;
    this.#context.memory.give(bytes);
  }
}

function sortedBy(keys: Iterable<TrackedKey>, positionOf: (tracked: TrackedKey) => number): TrackedKey[] {
  return Array.from(keys, (tracked) => ({ tracked, position: positionOf(tracked) }))
    .sort((a, b) => a.position - b.position)
    .map(({ tracked }) => tracked);
}

function bytesOfKey(key: Uint8Array): number {
  return keyOverheadBytes + 4 * key.length;
}

/** Values count without compression, because the client decompresses a whole reply. */
function bytesOfState({ key, values, context }: FoundState): number {
  const own = stateOverheadBytes + key.length + (context?.length ?? 0);
  return values.reduce((sum, value) => sum + stateOverheadBytes + plainLengthOf(value), own);
}
