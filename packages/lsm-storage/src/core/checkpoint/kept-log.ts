/** Archives the commit log for named consumers, such as backups, from `begin` until `end`. */

import { checkArray, checkName, checkType } from '../base/check-arguments.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import { KEPT_DIRECTORY, segmentFileName } from '../io/file-names.ts';
import type { ReadsUnderWay } from '../io/reads-under-way.ts';

export interface KeptSegment {
  /** The file name. A copy must keep it. */
  readonly name: string;
  readonly bytes: number;
}

export interface KeptSegmentsFound {
  /** The directory of the segments, relative to the store's. */
  readonly path: string;
  /** The kept segments, oldest first. Their files never change. */
  readonly segments: readonly KeptSegment[];
}

export interface KeptLogDependencies {
  readonly log: CommitLog;
  readonly underWay: ReadsUnderWay;
  /** Throws unless the store can be written. */
  readonly assertWritable: () => void;
  /** Ends the segment that is being written. */
  readonly endSegment: () => Promise<void>;
}

export class KeptLog {
  readonly #use: KeptLogDependencies;

  constructor(dependencies: KeptLogDependencies) {
    this.#use = dependencies;
  }

  /**
   * Keeps all writes from now on, also across restarts. Does nothing if the log is already kept for this name. After a
   * failure the log may still be kept: call this again, or call {@link KeptLog.end}.
   */
  begin(name: string): Promise<void> {
    return this.#during(name, () => this.#use.log.kept.begin(name));
  }

  /**
   * Lists the kept segments. They hold every write acknowledged between {@link KeptLog.begin} and this call, and
   * perhaps earlier ones. Fails with `NOT_FOUND` if the log is not kept for this name, or was dropped because the disk
   * was full or it exceeded 1 GiB.
   */
  segments(name: string): Promise<KeptSegmentsFound> {
    return this.#during(name, async () => {
      const { log, endSegment } = this.#use;
      await endSegment();
      const segments = await log.kept.of(name, () => log.sealed);
      return {
        path: `${KEPT_DIRECTORY}/${name}`,
        segments: segments.map(({ number, bytes }) => ({ name: segmentFileName(number), bytes })),
      };
    });
  }

  /** Removes kept segments by file name. Later segments are still kept. */
  drop(name: string, segments: readonly string[]): Promise<void> {
    return this.#during(name, async () => {
      const files = typeof segments === 'string' ? [segments] : segments;
      checkArray('the segments', files);
      for (const file of files) checkType('the name of a segment', file, 'string');
      await this.#use.log.kept.drop(name, files);
    });
  }

  /** Removes all segments of this name and stops keeping the log for it. */
  end(name: string): Promise<void> {
    return this.#during(name, () => this.#use.log.kept.end(name));
  }

  async #during<T>(name: string, work: () => Promise<T>): Promise<T> {
    this.#use.assertWritable();
    checkName('kept log', name);
    return this.#use.underWay.during(work);
  }
}
