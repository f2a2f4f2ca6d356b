/** Describes what recovery found when the engine was opened. */

/** The place at which a point-in-time recovery stopped. */
export interface RecoveryStop {
  readonly file: string;
  readonly offset: number;
  readonly what: string;
}

export interface RecoveryReport {
  /** True if the log ended as `close` leaves it, or there was no log. */
  readonly cleanShutdown: boolean;
  readonly segments: number;
  /** The frames and entries replayed into the memtable, and the frames skipped because they were already flushed. */
  readonly framesReplayed: number;
  readonly entriesReplayed: number;
  readonly framesSkipped: number;
  /** The bytes of a torn tail that were truncated from the last segment. */
  readonly bytesTruncated: number;
  /** Set if `recovery: 'point-in-time'` met damage. This store has lost the acknowledged writes after that place. */
  readonly stoppedAt: RecoveryStop | undefined;
  /** The files that a point-in-time recovery set aside: parts of the log, and runs that the manifest does not list. */
  readonly lostFiles: readonly string[];
  /** The number of removed files that unfinished flushes and compactions had left. */
  readonly orphansRemoved: number;
}
