/**
 * Holds the journal entries of other data centres, for a feed that reads only its own. Such an entry may name a write that has not
 * arrived yet. The cursor must not pass it: the watcher would miss the write if it continued in the other data centre.
 *
 * Usually the write arrives, a local owner logs it, and the feed's read answers the entry too. Otherwise, after a pause:
 *
 * 1. A local read finds out whether the write had arrived before.
 * 2. If not, a read across data centres repairs the local owners. It also settles writes that were overwritten and purged.
 * 3. The entry goes to the feed like a local one.
 */
import { copyBytes, markOf } from '@kv/wire/internal';
import type { FoundState } from './found-state.ts';
import type { SharedReads } from './shared-reads.ts';
import { isCovered, newestSender, type Signal, withSignal } from './signals.ts';
import type { StateReader, StateReaderParts, TrackedKey, WatchContext } from './state-reader.ts';

export interface RemoteEntriesParts extends StateReaderParts<FoundState> {
  readonly repairs: Pick<SharedReads, 'repairFrom'>;
}

interface AwaitedKey {
  readonly name: string;
  readonly key: Uint8Array;
  /** The entries that wait for the next step, at most one of each member. */
  signals: readonly Signal[];
  /** The entries that the running read or repair checks. Undefined if neither runs. */
  checking: readonly Signal[] | undefined;
  step: 'read' | 'repair';
  /** When the next step is due, in monotonic milliseconds. */
  dueAt: number;
}

/** A write reaches another data centre sooner than this, unless the link has failed. */
export const arrivalMs = 1000;
const maxChecks = 64;
/** Entries may wait for a whole outage, so they leave this much memory for the local changes. */
const spareBytes = 64 * 1024;

export class RemoteEntries {
  readonly #parts: RemoteEntriesParts;
  readonly #context: WatchContext;
  readonly #reader: StateReader<FoundState>;
  readonly #keys = new Map<string, AwaitedKey>();
  /** The keys whose step is due. */
  readonly #due = new Set<AwaitedKey>();
  #checks = 0;

  constructor(parts: RemoteEntriesParts, context: WatchContext, reader: StateReader<FoundState>) {
    this.#parts = parts;
    this.#context = context;
    this.#reader = reader;
  }

  get size(): number {
    return this.#keys.size;
  }

  /** Calls `visit` for each entry that the cursor must not pass. */
  forEachUntold(visit: (signal: Signal) => void): void {
    for (const { signals, checking } of this.#keys.values()) {
      signals.forEach(visit);
      checking?.forEach(visit);
    }
  }

  /** Returns false if there is no memory for the entry. */
  add(name: string, key: Uint8Array, signal: Signal): boolean {
    if (this.#handOver(this.#reader.tracked.get(name), signal)) return true;
    const known = this.#keys.get(name);
    if (known !== undefined) known.signals = withSignal(known.signals, signal);
    else {
      const { memory } = this.#context;
      if (!memory.keep(bytesOf(key) + spareBytes)) return false;
      memory.give(spareBytes);
      const dueAt = this.#parts.clock.monotonicMs() + arrivalMs;
      this.#keys.set(name, { name, key: copyBytes(key), signals: [signal], checking: undefined, step: 'read', dueAt });
    }
    return true;
  }

  /** Drops the entries that the feed's last read of this key has covered. */
  answered(tracked: TrackedKey): void {
    const awaited = this.#keys.get(tracked.name);
    if (awaited === undefined) return;
    awaited.signals = awaited.signals.filter((signal) => !this.#handOver(tracked, signal));
    this.#dropIfDone(awaited);
  }

  tick(): void {
    const now = this.#parts.clock.monotonicMs();
    for (const awaited of this.#keys.values()) {
      if (awaited.checking === undefined && awaited.dueAt <= now) this.#due.add(awaited);
    }
    this.#pump();
  }

  close(): void {
    for (const awaited of this.#keys.values()) this.#drop(awaited);
  }

  /** Returns true if a read has covered the entry. The reader then holds the cursor back until the state is delivered. */
  #handOver(tracked: TrackedKey | undefined, signal: Signal): boolean {
    if (tracked === undefined || !isCovered(signal, tracked.last)) return false;
    this.#reader.signal(tracked, signal);
    return true;
  }

  #pump(): void {
    for (const awaited of this.#due) {
      if (this.#checks >= maxChecks) return;
      this.#due.delete(awaited);
      void this.#check(awaited);
    }
  }

  async #check(awaited: AwaitedKey): Promise<void> {
    const { clock, repairs, stateOf, topology } = this.#parts;
    const { name, key, signals, step } = awaited;
    const senders = signals.filter(({ from }) => stateOf(from) === 'alive' || topology().member(from) === undefined);
    awaited.dueAt = clock.monotonicMs() + arrivalMs;
    if (step === 'repair' && senders.length === 0) return;
    [awaited.checking, awaited.signals] = [signals, []];
    this.#checks += 1;
    const found = await (step === 'read'
      ? this.#findAll(awaited, signals)
      : repairs.repairFrom(newestSender(senders) ?? senders[0]?.from, this.#context.keyspaceId, key));
    this.#checks -= 1;
    const hasArrived = found !== undefined;
    const hasRemoteValue = step === 'repair' && hasArrived && found.values.length > 0;
    if (this.#keys.get(name) === awaited) {
      const tracked = hasArrived ? this.#reader.track(name, key) : undefined;
      if (tracked === undefined) awaited.signals = awaited.signals.reduce(withSignal, signals);
      else for (const signal of signals) this.#reader.signal(tracked, { ...signal, hasRemoteValue });
      [awaited.checking, awaited.step] = [undefined, hasArrived ? 'read' : 'repair'];
      if (step === 'read' && !hasArrived) this.#due.add(awaited);
      this.#dropIfDone(awaited);
    }
    this.#pump();
  }

  /** Resolves to the local state if it covers all of these entries. */
  #findAll({ name, key }: AwaitedKey, signals: readonly Signal[]): Promise<FoundState | undefined> {
    const { keyspaceId, codecs } = this.#context;
    return new Promise((resolve) => {
      const done = (state: FoundState | undefined): void =>
        resolve(state && signals.every((signal) => isCovered(signal, markOf(state))) ? state : undefined);
      this.#parts.reads.read({ keyspaceId, key, name, askFirst: undefined, confirms: false, codecs, done });
    });
  }

  #dropIfDone(awaited: AwaitedKey): void {
    if (awaited.signals.length === 0 && awaited.checking === undefined) this.#drop(awaited);
  }

  #drop(awaited: AwaitedKey): void {
    this.#keys.delete(awaited.name);
    this.#due.delete(awaited);
    this.#context.memory.give(bytesOf(awaited.key));
  }
}

function bytesOf(key: Uint8Array): number {
  return 512 + 3 * key.length;
}
