/**
 * The commands of one owner and kind that run or wait in a store. In a lasting overload most new ones would wait only to be refused.
 * They would take memory and processor time meanwhile, so an overloaded server refuses them before they start.
 */
import { maxAtomicKeys } from '../commands/jobs.ts';
import type { Demand } from '../store/host.ts';
import type { Store } from '../store/store.ts';

/** Higher: a burst is served more often. Lower: the latency is as before sooner after an overload. */
const maxExpectedMs = 1500;
/** The same while most commands are refused. A longer backlog would then serve no more of them, and only fill the heap. */
const floodedMs = 500;
/** A few commands may be slow by nature, and say nothing about the next one. */
const minLength = 32;
const kinds: readonly Demand['kind'][] = ['read', 'write', 'scan'];
const ofStores = new WeakMap<Store, Map<number, Backlog>>();

export interface BacklogEntry {
  readonly backlog: Backlog;
  /** When it started, on the clock of `performance.now()`. */
  readonly since: number;
  /** The numbers of commands that were served and refused before that. */
  readonly servedBefore: number;
  readonly refusedBefore: number;
}

export class Backlog {
  /** The oldest first. */
  readonly #entries = new Set<BacklogEntry>();
  readonly #forget: () => void;
  #served = 0;
  #refused = 0;

  private constructor(forget: () => void) {
    this.#forget = forget;
  }

  /** Commands for one key, for several and for very many differ much in cost, so they have separate backlogs. */
  static of(store: Store, { kind, keys }: Demand, owner = 0): Backlog {
    let backlogs = ofStores.get(store);
    if (backlogs === undefined) ofStores.set(store, (backlogs = new Map<number, Backlog>()));
    const size = keys >= maxAtomicKeys ? 2 : keys > 1 ? 1 : 0;
    const id = 3 * (owner * kinds.length + kinds.indexOf(kind)) + size;
    let backlog = backlogs.get(id);
    if (backlog === undefined) backlogs.set(id, (backlog = new Backlog(() => backlogs.delete(id))));
    return backlog;
  }

  /** Refuses a new command that would take too long, at the rate that was served since the oldest one started. */
  refuses(): boolean {
    const [oldest] = this.#entries;
    if (oldest === undefined || this.#entries.size < minLength) return false;
    const waitedMs = performance.now() - oldest.since;
    const served = this.#served - oldest.servedBefore;
    const maxMs = this.#refused - oldest.refusedBefore > served + minLength ? floodedMs : maxExpectedMs;
    const isTooLong = waitedMs > maxMs / 2 && this.#entries.size * waitedMs > maxMs * served;
    if (isTooLong) this.#refused += 1;
    return isTooLong;
  }

  enter(): BacklogEntry {
    const entry = { backlog: this, since: performance.now(), servedBefore: this.#served, refusedBefore: this.#refused };
    this.#entries.add(entry);
    return entry;
  }

  leave(entry: BacklogEntry, wasServed: boolean): void {
    this.#entries.delete(entry);
    if (wasServed) this.#served += 1;
    if (this.#entries.size === 0) this.#forget();
  }
}
