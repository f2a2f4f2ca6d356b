/**
 * How far each range was purged, and what this member takes no more of it, across restarts too: one small record for each
 * range that was ever sealed.
 *
 * The owners of a range agree on its watermark in three steps, driven by the first of them (see {@link PurgeRound}). Every member
 * of the cluster takes no hint up to a stamp any more, and keeps none; then every owner takes no write up to it from outside; then
 * each owner is compared with all others. From there on every owner has the newest of what was ever written up to the stamp, and
 * nothing older can come in: deletions up to it have nothing left to hide.
 */
import type { BatchOperation } from '@kv/lsm-storage/core';
import { compareStamps, type Stamp, zeroStamp } from '@kv/quorum';
import {
  decodePurgeKey,
  decodePurgeRecord,
  encodePurgeKey,
  encodePurgeRecord,
  type PurgeRecord,
  purgeRecords,
  type Refusal,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';
import type { PlacedTopology, Topology } from '../../cluster/topology/topology.ts';

export interface WatermarksDependencies extends Uses<'engine' | 'failures'> {
  readonly topology: () => PlacedTopology;
}

const untouched: PurgeRecord = { watermark: zeroStamp, sealed: zeroStamp, hintsSealed: zeroStamp };

interface Marks {
  /** What is durable, and holds: nobody is refused, nor told of a promise, by what a crash could make forgotten. */
  durable: PurgeRecord;
  /** What the last write that was begun says. */
  written: PurgeRecord;
  /** The seal before which all that was decided without it is durable. */
  settled: Stamp;
}

export class Watermarks {
  readonly #dependencies: WatermarksDependencies;
  readonly #ranges = new Map<number, Marks>();

  /** Reads what is stored. To be made before the first write. */
  constructor(dependencies: WatermarksDependencies) {
    this.#dependencies = dependencies;
    for (const { key, value } of dependencies.engine.scan(purgeRecords)) {
      if (value === undefined) continue;
      const record = decodePurgeRecord(value);
      const marks = { durable: record, written: record, settled: record.sealed };
      this.#ranges.set(numberOfRange(decodePurgeKey(key)), marks);
    }
  }

  of(range: Range): PurgeRecord {
    return this.#ranges.get(numberOfRange(range))?.durable ?? untouched;
  }

  /**
   * The seal that may be told of as a promise: whoever is told of a higher one could be told later of a lower promise, from
   * before the seal, that took longer to become durable.
   */
  settled(range: Range): Stamp {
    return this.#ranges.get(numberOfRange(range))?.settled ?? zeroStamp;
  }

  /** No hint up to the stamp is taken once it is `done`, durably if true; and what was taken before is durable too. */
  sealHints(range: Range, upTo: Stamp, done: (durable: boolean) => void): void {
    void this.#seal(range, { ...untouched, hintsSealed: upTo }, done);
  }

  /** As {@link sealHints}, of writes from outside. */
  seal(range: Range, upTo: Stamp, done: (durable: boolean) => void): void {
    void this.#seal(range, { ...untouched, sealed: upTo, hintsSealed: upTo }, done);
  }

  /** Some owner holds this watermark, so it holds for all of them. It holds here once it is durable. */
  raise(range: Range, watermark: Stamp, done: (durable: boolean) => void = () => undefined): void {
    if (compareStamps(watermark, this.of(range).watermark) <= 0) done(true);
    else void this.#seal(range, { watermark, sealed: watermark, hintsSealed: watermark }, done);
  }

  /** As they are, to be written anew: what is stored of them is about to go. */
  restated(): BatchOperation[] {
    return Array.from(this.#ranges, ([number, { written }]) => {
      const { partition, keyspaceId } = rangeNumbered(number);
      return { type: 'put', key: encodePurgeKey(partition, keyspaceId), value: encodePurgeRecord(written) };
    });
  }

  /** Forgets what is no keyspace any more. */
  follow(topology: Topology): void {
    for (const number of this.#ranges.keys()) {
      if (topology.keyspaceById(rangeNumbered(number).keyspaceId) === undefined) this.#ranges.delete(number);
    }
  }

  /** What was decided before the seal held lies before the second write in the log. */
  async #seal(range: Range, raised: PurgeRecord, done: (durable: boolean) => void): Promise<void> {
    let isDurable: boolean;
    try {
      isDurable = (await this.#change(range, raised)) && (await this.#change(range, raised));
    } catch (error) {
      return this.#dependencies.failures.writeFailed(error, () => done(false));
    }
    const marks = this.#ranges.get(numberOfRange(range));
    if (isDurable && marks !== undefined) marks.settled = higher(marks.settled, raised.sealed);
    done(isDurable);
  }

  /** False: there is no such keyspace any more. */
  async #change(range: Range, raised: PurgeRecord): Promise<boolean> {
    const { engine, failures, topology } = this.#dependencies;
    const { partition, keyspaceId } = range;
    if (topology().keyspaceById(keyspaceId) === undefined) return false;
    const known = this.#ranges.get(numberOfRange(range));
    const marks = known ?? { durable: untouched, written: untouched, settled: zeroStamp };
    const next = highest(marks.written, raised);
    this.#ranges.set(numberOfRange(range), marks);
    marks.written = next;
    // What it allows to be forgotten takes room.
    const makesRoom = failures.freeSpace.fullForMs !== undefined;
    await engine.put(encodePurgeKey(partition, keyspaceId), encodePurgeRecord(next), { makesRoom });
    failures.freeSpace.checkRecovery();
    marks.durable = highest(marks.durable, next);
    return true;
  }
}

/**
 * The stamp up to which this member refuses a record. It refuses a write from outside up to the seal. It refuses a record from another
 * owner's repair up to its own watermark, and only if that owner read the record at a lower watermark: then this member may have purged a
 * newer tombstone of the key.
 *
 * @param readUnder the watermark of the other owner when it read the record; `undefined`: the write comes from outside
 */
export function refusedUpTo({ watermark, sealed }: PurgeRecord, readUnder: Stamp | undefined): Stamp {
  if (readUnder === undefined) return sealed;
  return compareStamps(readUnder, watermark) < 0 ? watermark : zeroStamp;
}

/** This refusal does not mean that the write was never made: an earlier try may have made it, and the value may have been deleted since. */
export const belowWatermark: Refusal = {
  type: 'error',
  code: 'BELOW_WATERMARK',
  message: 'the write is too old: this member may have forgotten that the key was deleted later; nothing was written',
};

function highest(a: PurgeRecord, b: PurgeRecord): PurgeRecord {
  return {
    watermark: higher(a.watermark, b.watermark),
    sealed: higher(a.sealed, b.sealed),
    hintsSealed: higher(a.hintsSealed, b.hintsSealed),
  };
}

function higher(a: Stamp, b: Stamp): Stamp {
  return compareStamps(a, b) >= 0 ? a : b;
}
