/** A member's report on the erasure of deleted values. */
import type { ErasureStep, IndexKeysLeft } from '@kv/wire/internal';

export interface ErasureWait {
  /** The name of the member. */
  readonly member: string;
  readonly reason: string;
  readonly message: string;
}

export interface ErasureStatus {
  /**
   * Values that were deleted, replaced or dropped, or that expired, before this time are in no file of any member. In milliseconds since
   * 1970. Absent if no such time is known.
   */
  readonly erasedUpToMs?: number;
  /**
   * The status of the deleted keys of collections' indexes, which have their own `erasedUpToMs`. `left` describes the
   * keys that the last pass could not erase yet. Absent until a pass has looked for such keys.
   */
  readonly indexKeys?: { readonly erasedUpToMs?: number; readonly left?: IndexKeysLeft };
  /** The id of the last completed pass, or 0. A request is fulfilled once this number has reached the request's id. */
  readonly completedId: number;
  /** The bytes that all members wrote in the last completed pass. */
  readonly bytesWritten?: number;
  /** Absent if passes run only on request. */
  readonly withinMs?: number;
  /** True if deleted values may be older than `withinMs`. */
  readonly isOverdue: boolean;
  /** Absent between passes. `share` says how much of the rewriting is done, 0 to 1. */
  readonly pass?: {
    readonly id: number;
    readonly step: ErasureStep;
    readonly share: number;
    readonly bytesWritten: number;
  };
  /** The obstacles that may need an operator. The pass continues when they are gone. */
  readonly heldBy: readonly ErasureWait[];
  /** The waits that are expected to end by themselves. */
  readonly waitingFor: readonly ErasureWait[];
}
