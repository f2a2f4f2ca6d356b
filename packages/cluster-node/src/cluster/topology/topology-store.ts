/**
 * The topology that this member goes by: the newest epoch that it has heard of, across restarts too. What an epoch takes from it, a
 * dropped keyspace or the copy of a range, is erased in the same write.
 */
import { type BatchOperation, isShortage, type StorageEngine } from '@kv/lsm-storage/core';
import {
  decodeTopologyRecord,
  encodeTopologyRecord,
  keyspaceRanges,
  systemKey,
  type TopologyKeyspace,
  type TopologyState,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { deleteRanges } from '../../base/range.ts';
import { firstTopology } from './first-topology.ts';
import { RingTopology } from './ring-topology.ts';
import type { TopologyConfig } from './topology-config.ts';
import type { PlacedTopology } from './topology.ts';

const topologyKey = systemKey('topology');

interface TopologyStoreParts extends Uses<'engine' | 'failures' | 'self'> {
  /** `between` returns the writes that start and end the handovers of ranges from one epoch to the next. */
  readonly incomingRanges: { between(before: PlacedTopology, after: PlacedTopology): BatchOperation[] };
}

export class TopologyStore {
  /** Called after each change. `changed`: numbers of the ranges that may have other copies than before. */
  onChange?: (topology: PlacedTopology, changed: ReadonlySet<number>) => void;
  /** Settles when the last write of a topology is over, whether it failed or not. */
  written: Promise<unknown> = Promise.resolve();
  readonly #parts: TopologyStoreParts;
  #current: RingTopology;
  /** What belongs to it and the disk had no room for; `undefined`: the current topology is stored, with all that it erases. */
  #pending: BatchOperation[] | undefined;
  #storedEpoch: number;

  /** `state`: as it is stored. */
  constructor(parts: TopologyStoreParts, state: TopologyState) {
    this.#parts = parts;
    this.#current = new RingTopology(withFixedShape(state));
    this.#storedEpoch = state.epoch;
  }

  get current(): PlacedTopology {
    return this.#current;
  }

  /**
   * Goes by an epoch that was decided, if it is a later one. It holds at once: whatever is written from here on lies behind
   * it in the log, so that nothing is acknowledged that would survive without it; but where the disk has no room for it, a
   * smaller write may get in first, and a restart would then have to hear of the epoch again.
   */
  adopt(state: TopologyState): void {
    const before = this.#current;
    if (state.clusterId !== before.state.clusterId || state.epoch <= before.epoch) return;
    this.#current = new RingTopology(withFixedShape(state), before);
    this.#store([...(this.#pending ?? []), ...this.#erasedSince(before)]);
    this.onChange?.(this.#current, this.#current.changedSince(before));
  }

  /** A member that is none any more erases nothing: if it was declared lost, its copies may be the last ones. */
  #erasedSince(before: RingTopology): BatchOperation[] {
    const current = this.#current;
    if (current.member(this.#parts.self) === undefined) return [];
    const dropped = before.state.keyspaces.filter(({ id }) => current.keyspaceById(id) === undefined);
    const ranges = dropped.flatMap(({ id }) => keyspaceRanges(current.state.partitions, id));
    return [...deleteRanges(ranges), ...this.#parts.incomingRanges.between(before, current)];
  }

  /** Returns the write that stores the topology. The healer repeats it before it removes damaged data, which may include the topology. */
  ownRecords(): BatchOperation[] {
    return [{ type: 'put', key: topologyKey, value: encodeTopologyRecord(this.#current.state), makesRoom: true }];
  }

  /** Whether no restart forgets that the member goes by this epoch. */
  hasStored(epoch: number): boolean {
    return epoch <= this.#storedEpoch;
  }

  /** As {@link adopt}. Calls back, once, when that epoch or a later one is on disk, or cannot be now. */
  adoptDurably(state: TopologyState, done: (stored: boolean) => void): void {
    this.adopt(state);
    if (this.hasStored(state.epoch)) return done(true);
    this.tick();
    void this.written.then(() => done(this.hasStored(state.epoch)));
  }

  /** Tries again what the disk had no room for. */
  tick(): void {
    if (this.#pending !== undefined) this.#store(this.#pending);
  }

  /** Always the newest topology: one that the disk had no room for must not come behind a later one that it had. */
  #store(more: BatchOperation[]): void {
    this.#pending = undefined;
    const { epoch } = this.#current;
    const stored = (): number => (this.#storedEpoch = Math.max(this.#storedEpoch, epoch));
    this.written = this.#parts.engine.batch([...this.ownRecords(), ...more]).then(stored, (error: unknown) => {
      if (isShortage(error)) this.#pending = [...(this.#pending ?? []), ...more];
      else this.#parts.failures.writeFailed(error);
    });
  }
}

/**
 * With all fields, in one order, whoever made it: V8 compiles the code of requests for the shapes of what they read, and throws it away
 * when an epoch has another one.
 */
function withFixedShape(state: TopologyState): Required<TopologyState> {
  const { epoch, clusterId, partitions, members, owners, nextKeyspaceId, voters, changes, access, elastic } = state;
  const keyspaces = state.keyspaces.map((keyspace): Required<TopologyKeyspace> => {
    const { id, name, replicas, mode, conflict, sloppy, readLevel, writeLevel, ttlMs, compressed, since } = keyspace;
    return { id, name, replicas, mode, conflict, sloppy, readLevel, writeLevel, ttlMs, compressed, since };
  });
  return { epoch, clusterId, partitions, members, owners, keyspaces, nextKeyspaceId, voters, changes, access, elastic };
}

/** Returns the stored topology. If there is none, it stores the first topology that the member was given. */
export async function loadTopology(
  engine: StorageEngine,
  origin: TopologyConfig | TopologyState,
): Promise<TopologyState> {
  const stored = engine.getSync(topologyKey);
  if (stored !== undefined) return decodeTopologyRecord(stored);
  const first = 'epoch' in origin ? origin : firstTopology(origin);
  await engine.put(topologyKey, encodeTopologyRecord(first));
  return first;
}
