/**
 * Stores the times that apply to all journals of a member. With them a watcher can read a journal in which it has no position of its own:
 * from an epoch on, or from a position that stands for many members.
 */
import { type BatchOperation, CorruptionError } from '@kv/lsm-storage/core';
import { type JournalPosition, type KeyspaceJournal, systemKey } from '@kv/wire';
import { type EpochMark, type JournalTimesRecord, journalTimesRecord } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import { positionsPerMs } from './journal.ts';

export interface JournalTimesParts extends Uses<'engine' | 'failures'> {
  readonly clocks: Pick<MemberClocks, 'certain' | 'certainMs' | 'offsets'>;
}

const timesKey = systemKey('journal-times');
/** A missing mark only makes a read begin earlier, at the mark before it. */
const maxMarks = 128;

export class JournalTimes {
  readonly #parts: JournalTimesParts;
  /** See `JournalTimesRecord`. */
  #wholeFromMs: number | undefined = 0;
  #marks: readonly EpochMark[] = [];

  /** Reads synchronously, so construct it only while the member starts. */
  constructor(parts: JournalTimesParts) {
    this.#parts = parts;
    try {
      const stored = parts.engine.getSync(timesKey);
      if (stored === undefined) return;
      ({ wholeFromMs: this.#wholeFromMs, marks: this.#marks } = journalTimesRecord.decode(stored));
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      parts.failures.readFailed(error);
      this.noteLoss();
    }
  }

  /** Notes that entries of any time up to now may be missing. */
  noteLoss(): void {
    this.#wholeFromMs = undefined;
    this.#marks = [];
    this.#parts.failures.trackWrite(this.#parts.engine.batch([lostTimes()]));
  }

  /** Call it only while the member is ready. */
  get record(): JournalTimesRecord {
    this.tick();
    const [wholeFromMs, marks] = [this.#wholeFromMs, this.#marks];
    return wholeFromMs === undefined ? { marks } : { wholeFromMs, marks };
  }

  /** Call it before the member logs anything in this epoch or a later one. */
  mark(epoch: number, journals: readonly KeyspaceJournal[]): void {
    // A restored member learns epochs again in which it has logged entries before.
    if (this.#wholeFromMs === undefined) return;
    const ms = Math.floor(this.#parts.clocks.certainMs());
    const oldestMs = ms - Math.max(...journals.map(({ keptMs }) => keptMs));
    // A later mark of the same epoch can only be from an incarnation whose topology was not stored.
    if ((this.#marks.at(-1)?.epoch ?? 0) >= epoch) return;
    const marks = [...this.#marks.filter((mark) => mark.ms >= oldestMs), { epoch, ms }];
    this.#marks = marks.length > maxMarks ? withoutClosest(marks) : marks;
    this.#store();
  }

  /** Dates a loss, as soon as the member has heard enough clocks. Call it only while the member is ready. */
  tick(): void {
    const { clocks } = this.#parts;
    if (this.#wholeFromMs !== undefined || !Number.isFinite(clocks.offsets.reachedMs())) return;
    this.#wholeFromMs = Math.floor(clocks.certainMs());
    this.#store();
  }

  /** See `Service.ownRecords`. */
  ownRecords(): BatchOperation[] {
    const wholeFromMs = this.#wholeFromMs;
    if (wholeFromMs === undefined) return [lostTimes()];
    return [{ type: 'put', key: timesKey, value: journalTimesRecord.encode({ wholeFromMs, marks: this.#marks }) }];
  }

  /** The certain time goes with the marks, so that no later incarnation logs an entry before one of them. */
  #store(): void {
    const { clocks, engine, failures } = this.#parts;
    failures.trackWrite(engine.batch([...clocks.certain.ownRecords(), ...this.ownRecords()]));
  }
}

/**
 * Returns the position after which a read continues, or undefined if the member may have lost later entries.
 * @param afterEpoch see `TaggedPlace.afterEpoch`
 */
export function startOf(
  { wholeFromMs = Number.POSITIVE_INFINITY, marks }: JournalTimesRecord,
  after: JournalPosition,
  afterEpoch: number | undefined,
): number | undefined {
  let { position } = after;
  // The id of the journal tells whether the reader has followed an earlier one. Without the id, only the time does.
  if (afterEpoch === undefined && (after.journal !== 0 || position === 0)) return position;
  if (afterEpoch !== undefined) {
    const { ms = 0 } = marks.findLast((mark) => mark.epoch <= afterEpoch + 1) ?? {};
    position = Math.min(Math.max(0, ms * positionsPerMs - 1), position === 0 ? Number.POSITIVE_INFINITY : position);
  }
  return position >= wholeFromMs * positionsPerMs - 1 ? position : undefined;
}

/** The write that says: entries of any time up to the next start may be missing. */
export function lostTimes(): BatchOperation {
  return { type: 'put', key: timesKey, value: journalTimesRecord.encode({ marks: [] }) };
}

/** Leaves out the mark that is closest to the one before it. */
function withoutClosest(marks: readonly EpochMark[]): EpochMark[] {
  const distances = marks.map(({ ms }, index) => ms - (marks[index - 1]?.ms ?? Number.NEGATIVE_INFINITY));
  return marks.toSpliced(distances.indexOf(Math.min(...distances)), 1);
}
