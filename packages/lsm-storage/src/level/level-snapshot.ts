/** Level's explicit snapshot: a token that wraps a snapshot of the engine. */

import { AbstractSnapshot } from 'abstract-level';
import type { Snapshot } from '../core/index.ts';

export interface SnapshotOwner {
  /** The database or sublevel whose closing closes the snapshot. */
  readonly owner: object;
}

/** The types of `abstract-level` omit the constructor's parameter, so this alias declares it. */
const OwnedSnapshot: new (options: SnapshotOwner) => AbstractSnapshot = AbstractSnapshot;

export class LevelSnapshot extends OwnedSnapshot {
  readonly reads: Snapshot;

  /** Releases the engine's snapshot when it is closed and no operation uses it any more. */
  constructor(snapshot: Snapshot, options: SnapshotOwner) {
    super(options);
    this.reads = snapshot;
  }

  protected async _close(): Promise<void> {
    this.reads.release();
  }
}
