/** The settings of a run's nodes, drawn from its seed. */
import type { PurgeOptions } from './purge-options.ts';

export interface OneCopy {
  /** The share of the run after which the keyspace gets three replicas. If it is absent, the keyspace keeps one. */
  readonly growsAfterShare?: number;
}

/** Limits of sibling sets that are low enough for the few actors of a run. */
export interface ContextLimits {
  /** A context with more entries is trimmed. */
  readonly maxEntries: number;
  /** The number of recent writes that a sibling set remembers. Each of them keeps its actor's entry in the context. */
  readonly writes: number;
}

export interface ClusterOptions {
  readonly nodes: number;
  /** If set, the first node has such a high weight that it owns all partitions but two. See `one-copy.ts`. */
  readonly oneCopy?: OneCopy;
  /** The initial number of partitions. */
  readonly partitions: number;
  /** Set only in seeds with splits. See the option of the same name in `@kv/cluster-node`. */
  readonly splitBelowCopies?: number;
  /** True if values and blocks are compressed. */
  readonly compress: boolean;
  readonly requestTimeoutMs: number;
  readonly standInAfterMs: number;
  readonly hintAfterMs: number;
  /** A hint is dropped this long after its write. */
  readonly hintMaxAgeMs: number;
  /** Small enough that flushes, compactions and several log segments happen within a run. */
  readonly memtableBytes: number;
  readonly blockBytes: number;
  readonly scaling: number;
  /** Values of this size are stored apart from their keys. */
  readonly separateBytes: number;
  readonly garbageRatio: number;
  readonly cacheBytes: number;
  /** The limit on concurrent disk reads. Default: that of the storage engine. */
  readonly readsInFlight?: number;
  /** Mean time until a flush or a compaction begins. */
  readonly jobWaitMs: number;
  /**
   * The period in which each range is compared once with each of its other owners. In half of the seeds it is longer
   * than the run, so that anti-entropy does not hide a broken read repair.
   */
  readonly repairIntervalMs: number;
  /**
   * The time for which the bytes of expired values are kept. With 0, a node whose clock is ahead drops values that
   * others still serve.
   */
  readonly expiredKeptMs: number;
  /**
   * The bytes that pending requests may hold at one node. With a few thousand, the node refuses some concurrent
   * requests.
   */
  readonly requestBytes: number;
  /**
   * The bytes that may queue for one peer before it gets no more requests. With a few hundred, a blocked link is full
   * at once.
   */
  readonly peerQueueBytes: number;
  /** The time within which deleted values are erased. Default: that of a real node, which is longer than a run. */
  readonly eraseWithinMs?: number;
  readonly purge: PurgeOptions;
  /** The limits of sibling contexts. Default: those of production, which a run does not reach. */
  readonly contexts?: ContextLimits;
  /** True if proposers cache no last rounds. The few keys of a run then take the paths of keys that were not written lately. */
  readonly forgetsRounds?: boolean;
}
