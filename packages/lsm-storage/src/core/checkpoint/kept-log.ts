/** The commit log as it is kept for others, such as backups: by name, from a moment on, for as long as they want it. */

import { checkName } from '../base/check-arguments.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import { KEPT_DIRECTORY, segmentFileName } from '../io/file-names.ts';
import type { ReadsUnderWay } from '../io/reads-under-way.ts';

export interface KeptSegment {
  /** Of its file; a copy must have the same. */
  readonly name: string;
  readonly bytes: number;
}

export interface KeptSegmentsFound {
  /** The directory in which they are, relative to that of the store. */
  readonly path: string;
  /** Oldest first. They never change. */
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
   * Keeps all that is written from now on, also over the next openings. Changes nothing if the name has that already. After a
   * failure it may be kept all the same: call this again, or {@link KeptLog.end}.
   */
  begin(name: string): Promise<void> {
    return this.#during(name, () => this.#use.log.kept.begin(name));
  }

  /**
   * What is kept: everything acknowledged between {@link KeptLog.begin} and this call, and perhaps some of before. `NOT_FOUND`:
   * the log is not kept for this name, or no longer, because the disk was full or it was more than 1 GiB.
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

  /** Lets segments go, by the names of their files; the log is still kept. */
  drop(name: string, segments: readonly string[]): Promise<void> {
    return this.#during(name, () => this.#use.log.kept.drop(name, segments));
  }

  /** Lets all segments go, and keeps no more. */
  end(name: string): Promise<void> {
    return this.#during(name, () => this.#use.log.kept.end(name));
  }

  async #during<T>(name: string, work: () => Promise<T>): Promise<T> {
    this.#use.assertWritable();
    checkName('kept log', name);
    return this.#use.underWay.during(work);
  }
}
