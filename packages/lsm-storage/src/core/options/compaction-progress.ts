/** The reports that the option `onCompaction` receives. */

export type CompactionReason = 'tier' | 'garbage' | 'tombstones' | 'manual' | 'damage';

/** How far a compaction has come. */
export interface CompactionProgress {
  /** `begun` once, `running` now and then, at last either `ended` or `failed`: nothing has changed then. */
  readonly stage: 'begun' | 'running' | 'ended' | 'failed';
  readonly reason: CompactionReason;
  /** The runs that are merged. */
  readonly inputs: number;
  /** Bytes read so far of the runs, and of the values that move to another file. */
  readonly bytesRead: number;
  /** How many there are to read; a little less is read where values that were to move turn out to be replaced. */
  readonly bytesTotal: number;
  readonly bytesWritten: number;
}
