/** Describes what recovery found when the engine was opened. */

/** Where a point-in-time recovery stopped. */
export interface RecoveryStop {
  readonly file: string;
  readonly offset: number;
  readonly what: string;
}

export interface RecoveryReport {
  /** The log ended as `close` leaves it (or there was none). */
  readonly cleanShutdown: boolean;
  readonly segments: number;
  /** Frames and entries put back into the memtable, and frames that were already in runs. */
  readonly framesReplayed: number;
  readonly entriesReplayed: number;
  readonly framesSkipped: number;
  /** Bytes of a torn tail cut off from the last segment. */
  readonly bytesTruncated: number;
  /** Only after `recovery: 'point-in-time'` met damage: acknowledged writes behind this place are lost here. */
  readonly stoppedAt: RecoveryStop | undefined;
  /** Files that keep what a point-in-time recovery set aside: of the log, and runs that the manifest does not name. */
  readonly lostFiles: readonly string[];
  /** Files of unfinished flushes and compactions that were removed. */
  readonly orphansRemoved: number;
}
