/** The settings of a run's nodes, drawn from its seed. */
import type { PurgeOptions } from './purge-options.ts';

export interface ClusterOptions {
  readonly nodes: number;
  readonly partitions: number;
  /** Whether values and blocks are compressed. */
  readonly compress: boolean;
  readonly requestTimeoutMs: number;
  readonly standInAfterMs: number;
  readonly hintAfterMs: number;
  /** Since its write, after which a hint is not kept any more. */
  readonly hintMaxAgeMs: number;
  /** Small enough that flushes, compactions and several log segments happen within a run. */
  readonly memtableBytes: number;
  readonly blockBytes: number;
  readonly scaling: number;
  /** Values of so many bytes are kept apart. */
  readonly separateBytes: number;
  readonly garbageRatio: number;
  readonly cacheBytes: number;
  /** Default: that of the storage engine. */
  readonly readsInFlight?: number;
  /** Mean time until a flush or a compaction begins. */
  readonly jobWaitMs: number;
  /**
   * In which each range is compared once with each other owner of it. In half of the seeds longer than the run: what reads
   * must repair by themselves must not be repaired before them.
   */
  readonly repairIntervalMs: number;
  /** How long the bytes of expired values stay; with 0 a node whose clock is ahead drops what still lives for others. */
  readonly expiredKeptMs: number;
  /** Bytes that the requests at one node may hold: with a few thousand it refuses some where operations meet. */
  readonly requestBytes: number;
  /** Bytes that may wait for one node before it is asked for nothing more: with a few hundred a blocked link is full at once. */
  readonly peerQueueBytes: number;
  readonly purge: PurgeOptions;
}
