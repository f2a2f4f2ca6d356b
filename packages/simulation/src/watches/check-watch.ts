/**
 * Checks the promises of a watch against the history of its keyspace:
 * - `watch-order`: no state is older than one that the watcher got before;
 * - `watch-committed`: each value was written, not by a write that failed, and no later read of a majority finds an older one;
 * - `watch-complete`: a watcher that has caught up has every acknowledged write, or something newer;
 * - `watch-expiry`: it has no value that has expired;
 * - `watch-deletes`: a feed reports a key without a value only after a deletion, or the write of a value that expires, has begun;
 * - `watch-reset`: each reset has a cause;
 * - `watch-kept`: a feed that starts now gets each later write that a journal still has, also after a reset.
 */
import { compareVersions, sameVersion, type Version } from '@kv/quorum';
import {
  isAcknowledged,
  type KeyspaceHistory,
  type ReadRecord,
  shortVersion,
  type StrongRecord,
  type Violation,
} from '../history/history.ts';
import type { StateStep, WatchedValue, WatchRecord, WatchStep } from './watch-record.ts';

/** A write of any kind of keyspace. */
interface Write {
  readonly id: string;
  readonly key: string;
  readonly startedAt: number;
  /** When a majority of the owners had certainly stored it; otherwise `Infinity`. */
  readonly storedAt: number;
  /** The version of the write. Undefined if it is not known. */
  readonly version: Version | undefined;
  /** The fingerprint of the written value, or `any` for an increment. */
  readonly value: string | undefined;
  /** True for a deletion, and for a value that expires. */
  readonly removes: boolean;
  /** The fingerprints of the siblings that it replaces. */
  readonly replaces: readonly string[];
}

export function checkWatch({ id, isFeed, keys, steps }: WatchRecord, history: KeyspaceHistory): Violation[] {
  const checker = new WatchChecker(id, history);
  for (const step of steps) {
    if (step.type === 'state' && isFeed && step.values.length === 0) checker.toldOfRemoval(step);
    if (step.type === 'state') checker.told(step, keys.includes(step.key));
    else if (step.type === 'reset') checker.copies.clear();
    else if (step.type === 'needless-reset')
      checker.violated('watch-reset', '', `a reset without a cause at ${step.at.toFixed(1)}`);
    else if (step.type === 'started-now') checker.startedAt = checker.skippedAt = step.at;
    else if (step.type === 'skipped') checker.skipped(step.at);
    else if (step.type === 'journalled') checker.journalled(step, keys);
    else if (step.type === 'expired') checker.expired(step.byMs);
    else for (const key of keys) checker.caughtUp(key, step);
  }
  // Keep only the first violation, because one missed change would be reported at every later step.
  return checker.violations.slice(0, 1);
}

class WatchChecker {
  readonly violations: Violation[] = [];
  /** The watcher's copy of each key. */
  readonly copies = new Map<string, readonly WatchedValue[]>();
  /** When the watcher last started without a listing. */
  startedAt = -Infinity;
  /** When such a watcher last started, or was told that changes may be missing. */
  skippedAt = -Infinity;
  readonly #id: string;
  readonly #history: KeyspaceHistory;
  readonly #writes: readonly Write[];
  readonly #majorityReads: readonly (ReadRecord | StrongRecord)[];
  /** The last state of each key, even from before a reset, and the values that have disappeared since. */
  readonly #last = new Map<string, readonly WatchedValue[]>();
  readonly #gone = new Map<string, WatchedValue[]>();

  constructor(id: string, history: KeyspaceHistory) {
    this.#id = id;
    this.#history = history;
    this.#writes = writesOf(history);
    const strict = history.reads.filter((read) => read.strict && 2 * read.r > history.replicas);
    this.#majorityReads = [...history.operations, ...strict].filter(({ outcome }) => outcome === 'found');
  }

  told({ key, values, at }: StateStep, isWatched: boolean): void {
    const left = (this.#last.get(key) ?? []).filter((earlier) => !values.some((each) => isSame(each, earlier)));
    const gone = [...(this.#gone.get(key) ?? []), ...left];
    const state = `${describe(values)} at ${at.toFixed(1)}`;
    for (const earlier of left) {
      if (!this.#hasPassed(key, values, earlier, at))
        this.violated('watch-order', key, `${state} after ${describe([earlier])}`);
    }
    for (const value of values) {
      // Nodes may disagree about expiry for as long as their clocks differ.
      const isBack = gone.some((earlier) =>
        isSame(earlier, value) ? value.deadline === undefined : this.#isOlder(value, earlier),
      );
      if (isBack) this.violated('watch-order', key, `${state}, which is older than a state before`);
      if (!isWatched || !this.#isCommitted(key, value, at))
        this.violated('watch-committed', key, `${state}, which was not committed`);
    }
    this.#gone.set(key, gone);
    this.#last.set(key, values);
    this.copies.set(key, values);
  }

  caughtUp(key: string, { at, since, from = -Infinity }: Extract<WatchStep, { type: 'caught-up' }>): void {
    const values = this.copies.get(key) ?? [];
    for (const write of this.#writes) {
      if (write.key !== key || write.storedAt >= since || write.startedAt <= Math.max(from, this.skippedAt)) continue;
      const hasReplaced = values.some(({ value }) => write.replaces.includes(value));
      if (hasReplaced || !this.#hasPassed(key, values, write, at)) {
        this.violated('watch-complete', key, `only ${describe(values)} by ${at.toFixed(1)}, and missed ${write.id}`);
      }
    }
  }

  toldOfRemoval({ key, at }: StateStep): void {
    const mayRemove = (write: Write): boolean => write.removes || (write.value === undefined && this.#hasSiblings);
    if (this.#writes.some((write) => write.key === key && write.startedAt <= at && mayRemove(write))) return;
    this.violated('watch-deletes', key, `no value at ${at.toFixed(1)}, although nothing had removed it`);
  }

  /** The values that the watcher had before may have expired unnoticed. */
  skipped(at: number): void {
    this.skippedAt = at;
    this.copies.clear();
  }

  journalled({ at, entries }: Extract<WatchStep, { type: 'journalled' }>, keys: readonly string[]): void {
    for (const write of this.#writes) {
      const { key, version } = write;
      if (write.storedAt === Infinity || write.startedAt <= this.startedAt || !keys.includes(key)) continue;
      if (!entries.some((entry) => entry.key === key && sameVersion(entry.version, version))) continue;
      const values = this.#last.get(key);
      if (values !== undefined && this.#hasPassed(key, values, write, at)) continue;
      this.violated('watch-kept', key, `only ${describe(values ?? [])}, and missed ${write.id}, which a journal has`);
    }
  }

  expired(byMs: number): void {
    for (const [key, values] of this.copies) {
      const expired = values.filter(({ deadline = Infinity }) => deadline <= byMs);
      if (expired.length > 0) this.violated('watch-expiry', key, `${describe(expired)}, and missed its expiry`);
    }
  }

  get #hasSiblings(): boolean {
    return this.#history.keyspace.conflict === 'siblings';
  }

  #isOlder(value: WatchedValue, other: WatchedValue): boolean {
    return !this.#hasSiblings && compareVersions(value.version, other.version) < 0;
  }

  /** True if the state contains the earlier value, or if a write that had begun by then may have replaced that value. */
  #hasPassed(
    key: string,
    values: readonly WatchedValue[],
    earlier: Pick<Write, 'value' | 'version'>,
    at: number,
  ): boolean {
    const begun = this.#writes.filter((write) => write.key === key && write.startedAt <= at);
    const { value, version } = earlier;
    if (this.#hasSiblings) {
      if (value === undefined || values.some((each) => each.value === value)) return true;
      return begun.some((write) => write.replaces.includes(value) || (write.value === value && write.removes));
    }
    const isAsNew = (other: Version | undefined): boolean => !other || !version || compareVersions(other, version) >= 0;
    const [only] = values;
    return only === undefined ? begun.some((write) => write.removes && isAsNew(write.version)) : isAsNew(only.version);
  }

  #isCommitted(key: string, { value, version }: WatchedValue, at: number): boolean {
    const isWritten = this.#writes.some(
      (write) => write.key === key && (write.value === value || write.value === 'any'),
    );
    const isUndone = this.#majorityReads.some(
      (read) => read.key === key && read.startedAt > at && read.version && compareVersions(read.version, version) < 0,
    );
    return isWritten && !isUndone;
  }

  violated(check: string, key: string, got: string): void {
    this.violations.push({ check, key, operations: [this.#id], message: `${this.#id} got for ${key}: ${got}` });
  }
}

/** Returns the writes that may have been made. */
function writesOf({ writes, operations, siblingOperations, replicas }: KeyspaceHistory): Write[] {
  const mayBeMade = ({ kind, outcome }: { kind: string; outcome: string }): boolean =>
    kind !== 'get' && outcome !== 'rejected' && outcome !== 'conflict';
  const when = (isStored: boolean, { endedAt }: { endedAt: number }): number => (isStored ? endedAt : Infinity);
  const plain = writes.filter(mayBeMade).map((write) => ({
    ...write,
    storedAt: when(isAcknowledged(write) && write.strict && 2 * write.w > replicas, write),
    removes: write.kind === 'delete' || write.ttlMs !== undefined,
    replaces: [],
  }));
  const strong = operations.filter(mayBeMade).map((change) => ({
    ...change,
    storedAt: when(change.outcome === 'applied', change),
    // The owners may have raised the stamp of a change whose outcome is unknown.
    version: change.outcome === 'applied' ? change.version : undefined,
    value: change.adds === true ? 'any' : change.value,
    removes: change.kind === 'delete',
    replaces: [],
  }));
  const siblings = siblingOperations.filter(mayBeMade).map((write) => ({
    ...write,
    storedAt: when(write.outcome === 'applied' && write.strict && 2 * write.quorum > replicas, write),
    value: write.values[0],
    removes: write.deadline !== undefined,
  }));
  return [...plain, ...strong, ...siblings];
}

function isSame(a: WatchedValue, b: WatchedValue): boolean {
  return a.value === b.value && compareVersions(a.version, b.version) === 0;
}

function describe(values: readonly WatchedValue[]): string {
  return values.map(({ value, version }) => `${value} ${shortVersion(version)}`).join(' and ') || 'no value';
}
