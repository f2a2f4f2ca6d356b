/**
 * What this member has lost because the bytes rotted, and has not got back yet from the other owners, across restarts too.
 * As long as a key is lost, whoever asks this member what it holds of it is refused: it has forgotten what it once said. What
 * the owners' own repair brings it takes, for that is how it comes whole again (see {@link Healer}).
 */
import { compareKeys } from '@kv/anti-entropy';
import type { BatchOperation, KeyRange as EngineRange, StorageEngine } from '@kv/lsm-storage/core';
import {
  acceptorRange,
  dataRange,
  decodeLossKey,
  decodeLossRecord,
  encodeAcceptorKey,
  encodeDataKey,
  encodeLossKey,
  encodeLossRecord,
  hintsOfAll,
  hintsOfRange,
  type KeyRange,
  lossRecords,
  maxLostRanges,
  purgeRecords,
  type Refusal,
  systemRecords,
  takingRecords,
} from '@kv/wire';
import { nameOfRange, type Range, rangeNamed, type RecordKey } from '../../base/range.ts';
import { rangesIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology, Topology } from '../../cluster/topology/topology.ts';

/** Some of the storage keys of a range. */
interface LostKeys {
  readonly range: Range;
  readonly keys: KeyRange;
}

export const lostRefusal: Refusal = {
  type: 'error',
  code: 'STORAGE_DAMAGED',
  message:
    'the copy of the key on this member was damaged, and is not restored from the other owners yet; nothing was done',
};

const none: readonly KeyRange[] = [];

export class Losses {
  readonly #engine: StorageEngine;
  readonly #ranges = new Map<string, readonly KeyRange[]>();

  /** Reads what is stored. To be made before anything is served. */
  constructor(engine: StorageEngine) {
    this.#engine = engine;
    for (const { key, value } of engine.scan(lossRecords)) {
      if (value !== undefined) this.#ranges.set(nameOfRange(decodeLossKey(key)), decodeLossRecord(value).lost);
    }
  }

  get ranges(): Range[] {
    return [...this.#ranges.keys()].map(rangeNamed);
  }

  of(range: Range): readonly KeyRange[] {
    return (this.#ranges.size === 0 ? undefined : this.#ranges.get(nameOfRange(range))) ?? none;
  }

  covers(recordKey: RecordKey): boolean {
    const lost = this.of(recordKey);
    if (lost.length === 0) return false;
    const { partition, keyspaceId, key } = recordKey;
    const stored = [encodeDataKey(partition, keyspaceId, key), encodeAcceptorKey(partition, keyspaceId, key)];
    return stored.some((each) => lost.some(({ gte, lt }) => compareKeys(gte, each) <= 0 && compareKeys(each, lt) < 0));
  }

  /** Whether a scan of these storage keys would miss something. */
  meets(range: Range, { gte, lt }: KeyRange): boolean {
    return this.of(range).some((keys) => compareKeys(keys.gte, lt) < 0 && compareKeys(gte, keys.lt) < 0);
  }

  /**
   * They are lost from the call on; resolves once no restart forgets it, nor what is to be written beside it. Writes down all
   * losses anew.
   */
  async add(keys: readonly LostKeys[], alongside: readonly BatchOperation[]): Promise<void> {
    for (const { range, keys: lost } of keys) this.#ranges.set(nameOfRange(range), merged([...this.of(range), lost]));
    const records = Array.from(this.#ranges, ([name, lost]): BatchOperation => {
      const { partition, keyspaceId } = rangeNamed(name);
      return { type: 'put', key: encodeLossKey(partition, keyspaceId), value: encodeLossRecord({ lost }) };
    });
    await this.#engine.batch([...records, ...alongside]);
  }

  /** All of the range has come back. Holds once it resolves. */
  async lift(range: Range): Promise<void> {
    const name = nameOfRange(range);
    const lost = this.#ranges.get(name);
    await this.#engine.delete(encodeLossKey(range.partition, range.keyspaceId));
    // More may have been lost meanwhile: that was written behind.
    if (this.#ranges.get(name) === lost) this.#ranges.delete(name);
  }

  /** Forgets what is no keyspace any more, and ranges of which this member has no copy; default: it has one of each. */
  follow(topology: Topology, has: (range: Range) => boolean = () => true): void {
    for (const name of this.#ranges.keys()) {
      const range = rangeNamed(name);
      if (topology.keyspaceById(range.keyspaceId) === undefined || !has(range)) this.#ranges.delete(name);
    }
  }
}

/** In order, and none beside or over another; where there are too many, what lies between them counts as lost too. */
function merged(ranges: readonly KeyRange[]): readonly KeyRange[] {
  const sorted = [...ranges].sort((a, b) => compareKeys(a.gte, b.gte));
  const result: KeyRange[] = [];
  for (const each of sorted) {
    const last = result.at(-1);
    if (last === undefined || compareKeys(last.lt, each.gte) < 0) result.push(each);
    else if (compareKeys(last.lt, each.lt) < 0) result.splice(-1, 1, { gte: last.gte, lt: each.lt });
  }
  return result.length <= maxLostRanges ? result : [result.reduce(({ gte }, { lt }) => ({ gte, lt }))];
}

interface LostData {
  /** Lost keys of ranges of which this member has a copy, or is getting one. */
  readonly records: readonly LostKeys[];
  /** Ranges for which hints may be lost. */
  readonly hints: readonly Range[];
  /** Whether data that the member keeps only for itself is lost. The member has all of this in memory too. */
  readonly own: boolean;
}

/** Finds out to which records, hints and other data the unreadable storage keys belong. */
export function lostRecordsIn(lost: readonly EngineRange[], self: string, topology: PlacedTopology): LostData {
  const lostOf = (stored: KeyRange): KeyRange[] => lost.flatMap((each) => intersection(each, stored) ?? []);
  const records = rangesIn(topology, (...copy) => topology.holds(self, ...copy)).flatMap((range) => {
    const { partition, keyspaceId } = range;
    const keys = [...lostOf(dataRange(partition, keyspaceId)), ...lostOf(acceptorRange(partition, keyspaceId))];
    return keys.map((each) => ({ range, keys: each }));
  });
  const meets = (stored: KeyRange): boolean => lostOf(stored).length > 0;
  const hints = meets(hintsOfAll) ? rangesIn(topology, ({ id }, partition) => meets(hintsOfRange(partition, id))) : [];
  return { records, hints, own: [systemRecords, purgeRecords, lossRecords, takingRecords].some(meets) };
}

function intersection({ from, to }: EngineRange, { gte, lt }: KeyRange): KeyRange | undefined {
  const begin = compareKeys(from, gte) > 0 ? from : gte;
  const end = to !== undefined && compareKeys(to, lt) < 0 ? to : lt;
  return compareKeys(begin, end) < 0 ? { gte: begin, lt: end } : undefined;
}
