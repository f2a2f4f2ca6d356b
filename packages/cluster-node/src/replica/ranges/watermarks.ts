/**
 * Stores one small record for each range that was ever sealed: the watermark up to which tombstones may be purged, and
 * the seals up to which this member refuses writes and hints.
 *
 * The first owner of a range raises its watermark in three steps (see `PurgeRound`):
 * 1. Every member of the cluster stops accepting hints up to a stamp, and has none left.
 * 2. Every owner stops accepting writes from outside up to that stamp.
 * 3. Each owner is compared with all others.
 *
 * After that every owner has the newest of all writes up to the stamp, and no older write can arrive. So tombstones up
 * to the stamp have nothing left to hide.
 */
import type { BatchOperation } from '@kv/lsm-storage/core';
import { compareStamps, maxStampCounter, type Stamp, zeroStamp } from '@kv/quorum';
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
  /** The record in effect. Refusals and promises must not depend on a seal that a crash could undo. */
  durable: PurgeRecord;
  /** The record of the latest write, which may not be durable yet. */
  written: PurgeRecord;
  /** The highest seal for which all writes decided before it are durable. */
  settled: Stamp;
  nextSeal: NextSeal;
}

/** The seal that is stored for the next start, in milliseconds since 1970. */
interface NextSeal {
  readonly durableMs: number;
  /** Of the latest write, which may not be durable yet. */
  readonly writtenMs: number;
}

const noNextSeal: NextSeal = { durableMs: 0, writtenMs: 0 };

export class Watermarks {
  readonly #dependencies: WatermarksDependencies;
  readonly #ranges = new Map<number, Marks>();

  /** Loads the stored records. Construct it before the first write. */
  constructor(dependencies: WatermarksDependencies) {
    this.#dependencies = dependencies;
    for (const { key, value } of dependencies.engine.scan(purgeRecords)) {
      if (value === undefined) continue;
      const record = decodePurgeRecord(value);
      const marks = { durable: record, written: record, settled: record.sealed, nextSeal: noNextSeal };
      this.#ranges.set(numberOfRange(decodePurgeKey(key)), marks);
    }
  }

  of(range: Range): PurgeRecord {
    return this.#ranges.get(numberOfRange(range))?.durable ?? untouched;
  }

  /**
   * Returns the highest seal that may be reported as a promise. With a higher seal, a reader could later see a lower
   * promise, made before the seal, that took longer to become durable.
   */
  settled(range: Range): Stamp {
    return this.#ranges.get(numberOfRange(range))?.settled ?? zeroStamp;
  }

  /** Refuses hints up to the stamp. When `done` gets true, the seal and all hints accepted before it are durable. */
  sealHints(range: Range, upTo: Stamp, done: (durable: boolean) => void): void {
    void this.#seal(range, { ...untouched, hintsSealed: upTo }, done);
  }

  /** Like {@link sealHints}, but also refuses writes from outside. */
  seal(range: Range, upTo: Stamp, done: (durable: boolean) => void): void {
    void this.#seal(range, { ...untouched, sealed: upTo, hintsSealed: upTo }, done);
  }

  /** See {@link sealAtNextStart}. */
  nextSeal(range: Range): NextSeal {
    return this.#ranges.get(numberOfRange(range))?.nextSeal ?? noNextSeal;
  }

  /**
   * Stores a seal that this incarnation does not apply. The next one does, whichever release it runs. Use it only for strong ranges: their
   * seal may be in the future, because proposers can outbid it.
   */
  sealAtNextStart(range: Range, ms: number, done: (durable: boolean) => void): void {
    const marks = this.#marksOf(range);
    if (marks === undefined) return done(false);
    marks.nextSeal = { ...marks.nextSeal, writtenMs: Math.max(marks.nextSeal.writtenMs, ms) };
    const stored = (): void => {
      marks.nextSeal = { ...marks.nextSeal, durableMs: Math.max(marks.nextSeal.durableMs, ms) };
      done(true);
    };
    const { engine, failures } = this.#dependencies;
    const key = encodePurgeKey(range.partition, range.keyspaceId);
    failures.trackWrite(engine.put(key, recordToStore(marks)), stored, () => done(false));
  }

  /**
   * Adopts a watermark from another owner; a watermark of one owner is valid for all. It takes effect when it is
   * durable.
   */
  raise(range: Range, watermark: Stamp, done: (durable: boolean) => void = () => undefined): void {
    if (compareStamps(watermark, this.of(range).watermark) <= 0) done(true);
    else void this.#seal(range, { watermark, sealed: watermark, hintsSealed: watermark }, done);
  }

  /** @deprecated Use {@link ownRecords}. */
  restated(): BatchOperation[] {
    return this.ownRecords();
  }

  /** Returns the writes that store all records again. See `Service.ownRecords`. */
  ownRecords(): BatchOperation[] {
    return Array.from(this.#ranges, ([number, marks]) => {
      const { partition, keyspaceId } = rangeNumbered(number);
      return { type: 'put', key: encodePurgeKey(partition, keyspaceId), value: recordToStore(marks) };
    });
  }

  /** Forgets the ranges of dropped keyspaces. */
  follow(topology: Topology): void {
    for (const number of this.#ranges.keys()) {
      if (topology.keyspaceById(rangeNumbered(number).keyspaceId) === undefined) this.#ranges.delete(number);
    }
  }

  /**
   * Writes the record twice. Writes that were decided before the seal took effect precede the second one in the log.
   */
  async #seal(range: Range, raised: PurgeRecord, done: (durable: boolean) => void): Promise<void> {
    let isDurable: boolean;
    try {
      isDurable = (await this.#change(range, raised)) && (await this.#change(range, raised));
    } catch (error) {
      // After the first write the seal is in effect, even if a full disk refuses the second. An empty batch needs no room.
      const { sealed } = this.of(range);
      const settle = (): void => this.#settle(range, sealed);
      if (compareStamps(sealed, this.settled(range)) > 0) this.#dependencies.engine.batch([]).then(settle, settle);
      return this.#dependencies.failures.writeFailed(error, () => done(false));
    }
    if (isDurable) this.#settle(range, raised.sealed);
    done(isDurable);
  }

  /** Call it when all writes that were decided before the seal have ended. */
  #settle(range: Range, sealed: Stamp): void {
    const marks = this.#ranges.get(numberOfRange(range));
    if (marks !== undefined) marks.settled = higher(marks.settled, sealed);
  }

  /** Resolves to false if the keyspace was dropped. */
  async #change(range: Range, raised: PurgeRecord): Promise<boolean> {
    const { engine, failures } = this.#dependencies;
    const { partition, keyspaceId } = range;
    const marks = this.#marksOf(range);
    if (marks === undefined) return false;
    const next = highest(marks.written, raised);
    marks.written = next;
    // This write may use the reserve of a full disk, because the purge that it allows frees space.
    const makesRoom = failures.freeSpace.fullForMs !== undefined;
    await engine.put(encodePurgeKey(partition, keyspaceId), recordToStore(marks), { makesRoom });
    failures.freeSpace.checkRecovery();
    marks.durable = highest(marks.durable, next);
    return true;
  }

  /** Returns undefined if the keyspace was dropped. */
  #marksOf(range: Range): Marks | undefined {
    if (this.#dependencies.topology().keyspaceById(range.keyspaceId) === undefined) return undefined;
    const known = this.#ranges.get(numberOfRange(range));
    const marks = known ?? { durable: untouched, written: untouched, settled: zeroStamp, nextSeal: noNextSeal };
    this.#ranges.set(numberOfRange(range), marks);
    return marks;
  }
}

/** Every write of the record must go through this function, or it would lower the seal for the next start. */
function recordToStore({ written, nextSeal: { writtenMs } }: Marks): Uint8Array {
  const sealed = writtenMs === 0 ? zeroStamp : { ms: writtenMs, counter: maxStampCounter };
  return encodePurgeRecord(highest(written, { ...untouched, sealed, hintsSealed: sealed }));
}

/**
 * Returns the stamp up to which this member refuses a record. It refuses a write from outside up to the seal. It
 * refuses a record from another owner's repair up to its own watermark, and only if that owner read the record at a
 * lower watermark: then this member may have purged a newer tombstone of the key.
 *
 * @param readUnder the other owner's watermark when it read the record; `undefined` if the write comes from outside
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
