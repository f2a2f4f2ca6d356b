/** The reports that the option `onCompaction` receives. */

export type CompactionReason = 'tier' | 'garbage' | 'tombstones' | 'manual' | 'damage';

/** The progress of a compaction. A large compaction has several steps, and each step is reported like a compaction. */
export interface CompactionProgress {
  /** `begun` is reported once, `running` periodically, then `ended` or `failed`. A failed or cancelled step has changed nothing. */
  readonly stage: 'begun' | 'running' | 'ended' | 'failed';
  readonly reason: CompactionReason;
  /** The number of runs being merged. */
  readonly inputs: number;
  /** The bytes read so far, of runs and of relocated values. */
  readonly bytesRead: number;
  /** The bytes to read in total. Slightly fewer are read if values to relocate turn out to be overwritten. */
  readonly bytesTotal: number;
  readonly bytesWritten: number;
}
