/**
 * Reads the changed keys of a prefix in batches: one message to each owner, instead of one for each key.
 *
 * If a majority of a key's owners hold the same record, a get would return it and repair nothing. Every other key is left to a get. So is
 * every key of a keyspace that is strong or has siblings.
 */
import { type HeldKey, versionOfMeta, type Want } from '@kv/wire';
import { compareMetas, maxPollKeys, valueCodecs } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { forgetIn, type IsGone } from '../../base/forget-members.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import type { StateOf } from '../../base/member-state.ts';
import { isLiveWithoutBytes, openRecord } from '../../base/record.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { PlacedPartition } from '../../cluster/topology/needed-owners.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { FoundState } from './found-state.ts';
import type { Reads, SharedRead } from './shared-reads.ts';
import { watchedOwners } from './watch-level.ts';

export interface BatchedReadsParts extends Uses<'clock' | 'codec' | 'counters' | 'deadlineClock' | 'self'> {
  readonly peers: PeerRequests;
  readonly stateOf: StateOf;
  readonly topology: () => PlacedTopology;
}

/** The answers for one key so far. */
interface Tally {
  readonly read: SharedRead<FoundState>;
  readonly owners: readonly string[];
  /** How many owners must still answer. 0 once the key is decided. */
  missing: number;
  meta: Uint8Array | undefined;
  value: Uint8Array | undefined;
}

/** A batch is not hedged, so its keys are read by separate gets after this time. */
const timeoutMs = 1000;

export class BatchedReads implements Reads<FoundState> {
  readonly #parts: BatchedReadsParts;
  readonly #gets: Reads<FoundState>;
  /** The reads that wait for their batch, by keyspace id. */
  readonly #waiting = new Map<number, SharedRead<FoundState>[]>();
  /** The members whose last batch failed. They are asked only if they are needed. */
  readonly #failing = new Set<string>();

  constructor(parts: BatchedReadsParts, gets: Reads<FoundState>) {
    this.#parts = parts;
    this.#gets = gets;
  }

  /** Queues a read. The reads of one event-loop turn form a batch. */
  read(read: SharedRead<FoundState>): void {
    const { keyspaceId } = read;
    const batch = this.#waiting.get(keyspaceId);
    if (batch !== undefined && batch.length < maxPollKeys) return void batch.push(read);
    const next = [read];
    this.#waiting.set(keyspaceId, next);
    void Promise.resolve().then(() => {
      if (this.#waiting.get(keyspaceId) === next) this.#waiting.delete(keyspaceId);
      this.#run(keyspaceId, next);
    });
  }

  forgetMembers(isGone: IsGone): void {
    forgetIn(isGone, this.#failing);
  }

  #run(keyspaceId: number, reads: readonly SharedRead<FoundState>[]): void {
    const topology = this.#parts.topology();
    const keyspace = topology.keyspaceById(keyspaceId);
    const isBatched = reads.length > 1 && keyspace !== undefined && kindOf(keyspace) === 'plain';
    const asked: Record<Want, Map<string, Tally[]>> = { value: new Map(), version: new Map() };
    for (const read of reads) {
      const owners = isBatched
        ? this.#choose({ topology, keyspace, partition: topology.partitionOf(read.key) }, read)
        : [];
      if (owners.length === 0) this.#gets.read(read);
      const tally = { read, owners, missing: owners.length, meta: undefined, value: undefined };
      const valueFrom = owners.includes(this.#parts.self) ? this.#parts.self : owners[0];
      for (const owner of owners) {
        const byOwner = owner === valueFrom ? asked.value : asked.version;
        byOwner.getOrInsert(owner, []).push(tally);
      }
    }
    for (const want of ['version', 'value'] as const) {
      for (const [to, tallies] of asked[want]) this.#ask({ to, keyspaceId, epoch: topology.epoch }, want, tallies);
    }
  }

  /** Returns a majority of the owners with `askFirst` among them, or none if too few are alive. */
  #choose(placed: PlacedPartition, { askFirst }: SharedRead<FoundState>): string[] {
    const { self, stateOf } = this.#parts;
    const { replicas: owners, needed } = watchedOwners(placed, self);
    const chosen = askFirst !== undefined && owners.includes(askFirst) ? [askFirst] : [];
    if (chosen.length < needed && askFirst !== self && owners.includes(self)) chosen.push(self);
    for (const owner of owners) {
      if (chosen.length === needed) break;
      if (chosen.includes(owner) || isVacant(owner) || this.#failing.has(owner)) continue;
      if (stateOf(owner) === 'alive') chosen.push(owner);
    }
    return chosen.length === needed ? chosen : [];
  }

  #ask(target: { to: string; keyspaceId: number; epoch: number }, want: Want, tallies: readonly Tally[]): void {
    const { clock, deadlineClock, peers } = this.#parts;
    peers.ask({
      ...target,
      message: { type: 'replica-read-many', want, keys: tallies.map(({ read }) => read.key) } as const,
      deadline: clock.monotonicMs() + timeoutMs,
      answered: ({ records }) => {
        this.#failing.delete(target.to);
        const nowMs = deadlineClock();
        tallies.forEach((tally, index) => this.#count(tally, records[index], want, nowMs));
      },
      failed: () => {
        this.#failing.add(target.to);
        for (const tally of tallies) this.#leaveToGet(tally);
      },
    });
  }

  #count(tally: Tally, held: HeldKey | undefined, want: Want, nowMs: number): void {
    if (tally.missing === 0) return;
    if (held === undefined || (tally.meta !== undefined && compareMetas(tally.meta, held.meta) !== 0)) {
      return this.#leaveToGet(tally);
    }
    if (want === 'value') tally.value = held.value;
    if (want === 'value' || tally.meta === undefined) tally.meta = held.meta;
    if (tally.missing > 1) return void (tally.missing -= 1);
    const record = { meta: tally.meta, value: tally.value as Uint8Array };
    if (isLiveWithoutBytes({ version: undefined, value: record }, nowMs)) return this.#leaveToGet(tally);
    let opened: ReturnType<typeof openRecord>;
    try {
      opened = openRecord(record, this.#parts.codec, nowMs, tally.read.codecs);
    } catch {
      // The get logs the error, and fails only this key.
      return this.#leaveToGet(tally);
    }
    tally.missing = 0;
    this.#parts.counters.watchReads += 1;
    const { key, done } = tally.read;
    const { owners } = tally;
    if (opened === undefined) return done({ key, values: [], version: versionOfMeta(record.meta), owners });
    const { version, contentType, deadline, codec, rawLength } = opened.meta;
    const { value } = opened;
    const only = deadline === undefined ? { version, contentType, value } : { version, contentType, deadline, value };
    if (codec !== valueCodecs.plain) Object.assign(only, { packing: { codec, rawLength } });
    done({ key, values: [only], version, owners });
  }

  #leaveToGet(tally: Tally): void {
    if (tally.missing > 0) this.#gets.read(tally.read);
    tally.missing = 0;
  }
}
