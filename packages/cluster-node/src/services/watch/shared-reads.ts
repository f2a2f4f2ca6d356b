/**
 * Reads keys for watchers, always from a majority of the owners (watch-level.ts) and without fallbacks. So a watcher never gets an older
 * state after a newer one, and in a strong keyspace only committed ones.
 *
 * A member runs one such read of a key at a time, for all watchers that asked before it began. Reads of a key that keeps changing are
 * spaced out, so that they do not outbid its writers.
 */
import { nameOfBytes } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { GetRequest, GetResult } from '../../base/requests.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import type { RecordCopy } from '../anti-entropy/record-copy.ts';
import { type FoundState, type GotState, ownersHeardIn } from './found-state.ts';
import { watchLevel } from './watch-level.ts';

export interface SharedReadsParts extends Uses<'clock' | 'timers'> {
  readonly coordinator: Coordinator;
  readonly records: Pick<RecordCopy, 'confirm'>;
  readonly topology: () => PlacedTopology;
}

export interface SharedRead<State extends FoundState = GotState> {
  readonly keyspaceId: number;
  readonly key: Uint8Array;
  /** The name of the key. See `nameOfBytes`. */
  readonly name: string;
  /** In an eventual keyspace: an owner that may be the only one with the newest record. */
  readonly askFirst: string | undefined;
  /** In a strong keyspace: run a consensus round first. If the read then misses a value, only new accepts can commit that value. */
  readonly confirms: boolean;
  /** The codecs in which the value may stay. */
  readonly codecs: readonly number[] | undefined;
  /** Gets undefined if the read failed. */
  readonly done: (state: State | undefined) => void;
}

export interface Reads<State extends FoundState> {
  /** Starts a read that begins after this call. `done` is never called synchronously. */
  read(read: SharedRead<State>): void;
}

/** The reads of one key. */
interface ReadQueue {
  waiting: SharedRead[];
  /** True while a read is running or about to begin. */
  isBusy: boolean;
  /** When the last read ended, in monotonic milliseconds. */
  endedAt: number;
  pauseMs: number;
}

/** The pause between the reads of a key doubles up to this limit, and is reset when the key has been idle for as long. */
const maxPauseMs = 50;
/** The timeout is shorter than that of a get, because a watcher runs a limited number of reads, and a failing one delays the others. */
const timeoutMs = 2000;

export class SharedReads implements Reads<GotState> {
  readonly #parts: SharedReadsParts;
  readonly #queues = new Map<string, ReadQueue>();
  readonly #repairs = new Map<string, Promise<GotState | undefined>>();

  constructor(parts: SharedReadsParts) {
    this.#parts = parts;
  }

  read(read: SharedRead): void {
    const id = `${read.keyspaceId}/${read.name}`;
    const queue = this.#queues.getOrInsert(id, { waiting: [], isBusy: false, endedAt: -Infinity, pauseMs: 0 });
    queue.waiting.push(read);
    if (!queue.isBusy) this.#schedule(queue);
  }

  /**
   * Reads a key from a majority of all owners, including `askFirst`, so that read repair updates the other owners.
   * If `askFirst` is no owner and they have no record, it reads from all owners. Resolves to undefined on failure.
   */
  async repairFrom(askFirst: string | undefined, keyspaceId: number, key: Uint8Array): Promise<GotState | undefined> {
    const id = `${askFirst}/${keyspaceId}/${nameOfBytes(key)}`;
    // A running read may have begun before the write. The callers that wait for it share the next one.
    await this.#repairs.get(id);
    const repair =
      this.#repairs.get(id) ?? this.#repair(askFirst, keyspaceId, key).finally(() => this.#repairs.delete(id));
    this.#repairs.set(id, repair);
    return repair;
  }

  async #repair(askFirst: string | undefined, keyspaceId: number, key: Uint8Array): Promise<GotState | undefined> {
    try {
      const { name: keyspace } = knownKeyspace(this.#parts.topology(), keyspaceId);
      const request = { keyspace, key, sloppy: false, askFirst };
      const state = await this.#state({ ...request, level: 'quorum' });
      if (askFirst === undefined || state?.values.length !== 0) return state;
      // The key may seem to have no value only because that owner's answer is missing.
      const wasAsked = state.receipt.replicas.some(({ replica }) => replica === askFirst);
      if (wasAsked) return ownersHeardIn(state).includes(askFirst) ? state : undefined;
      // That node no longer owns the key, so its record may be at any owner.
      return state.version === undefined ? await this.#state({ ...request, level: 'all' }) : state;
    } catch (error) {
      if (error instanceof RequestError) return undefined;
      throw error;
    }
  }

  tick(): void {
    const restedAt = this.#parts.clock.monotonicMs() - maxPauseMs;
    for (const [id, { isBusy, endedAt }] of this.#queues) if (!isBusy && endedAt < restedAt) this.#queues.delete(id);
  }

  #schedule(queue: ReadQueue): void {
    const { clock, timers } = this.#parts;
    const restedMs = clock.monotonicMs() - queue.endedAt;
    const pauseMs = restedMs > maxPauseMs ? 0 : queue.pauseMs;
    queue.pauseMs = Math.min(maxPauseMs, 2 * pauseMs + 0.25);
    queue.isBusy = true;
    if (pauseMs - restedMs >= 1) timers.set(pauseMs - restedMs, () => void this.#run(queue));
    else void Promise.resolve(queue).then((due) => this.#run(due));
  }

  async #run(queue: ReadQueue): Promise<void> {
    const reads = queue.waiting;
    queue.waiting = [];
    let state: GotState | undefined;
    try {
      state = await this.#get(reads);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
    }
    queue.endedAt = this.#parts.clock.monotonicMs();
    for (const { done } of reads) done(state);
    queue.isBusy = false;
    if (queue.waiting.length > 0) this.#schedule(queue);
  }

  /** @throws RequestError */
  async #get(reads: readonly SharedRead[]): Promise<GotState | undefined> {
    const { records, topology } = this.#parts;
    const { keyspaceId, key, codecs: accepted } = reads.at(-1) as SharedRead;
    const askFirst = reads.findLast((read) => read.askFirst !== undefined)?.askFirst;
    const codecs = accepted?.filter((codec) => reads.every((read) => read.codecs?.includes(codec) === true));
    if (reads.some(({ confirms }) => confirms)) {
      const recordKey = { keyspaceId, key, partition: topology().partitionOf(key), epoch: topology().epoch };
      if (!(await records.confirm(recordKey))) return undefined;
    }
    const keyspace = knownKeyspace(topology(), keyspaceId);
    const quorum = keyspace.mode === 'strong' ? {} : { level: watchLevel(keyspace), sloppy: false, askFirst };
    return this.#state({ keyspace: keyspace.name, key, codecs, ...quorum });
  }

  /** @throws RequestError */
  async #state(asked: GetRequest): Promise<GotState | undefined> {
    const request = { ...asked, timeoutMs, isForWatch: true };
    const result = await new Promise<GetResult>((done, refused) => this.#parts.coordinator.get(request, done, refused));
    return stateOf(asked.key, result);
  }
}

function stateOf(key: Uint8Array, result: GetResult): GotState | undefined {
  const { outcome, receipt, laterWrite } = result;
  if (outcome !== 'found' && outcome !== 'absent' && outcome !== 'siblings') return undefined;
  const values: FoundState['values'] = outcome === 'siblings' ? result.siblings : outcome === 'found' ? [result] : [];
  const version = outcome === 'siblings' ? values.at(-1)?.version : result.version;
  return { key, values, version, context: result.context, receipt, laterWrite } as GotState;
}
