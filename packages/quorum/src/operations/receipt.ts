/**
 * A receipt reports what each replica did with a request. It shows whether a write happened, and where a value came
 * from.
 */
import type { Version } from '../versions/version.ts';

/**
 * - `applied`: the replica holds the version of this request, durably.
 * - `superseded`: it holds a newer one, durably.
 * - `held`, `absent`: a read found a record there, or none.
 * - `refused`: it did not carry out this request, and never will.
 * - `unreachable`: the request could not be delivered, or the link broke. It may have been carried out.
 * - `pending`: there was no reply by the time of the receipt. It may have been carried out.
 * - `down`: the owner was not asked, because it was believed down.
 */
export type ReplicaAnswerKind =
  'applied' | 'superseded' | 'held' | 'absent' | 'refused' | 'unreachable' | 'pending' | 'down';

export interface ReplicaAnswer {
  readonly replica: string;
  /** `primary` means an owner of the key. */
  readonly role: 'primary' | 'fallback';
  /** The owner for whom a fallback keeps the write as a hint. */
  readonly hintFor?: string;
  readonly answer: ReplicaAnswerKind;
  /** The version that the replica said it holds. */
  readonly version?: Version;
  /** The time from first sending the request to this answer, in milliseconds of the coordinator's monotonic clock. */
  readonly latencyMs?: number;
  /** Stable code of a refusal or of a broken link. */
  readonly reason?: string;
}

export interface Receipt {
  /** `strict`: owners of the key alone were enough. `sloppy`: fallbacks were counted among the answers. */
  readonly mode: 'strict' | 'sloppy';
  readonly epoch: number;
  readonly needed: number;
  /**
   * Distinct servers whose reply counted towards `needed`. If the request was refused before anything was sent: the
   * servers that could have been asked.
   */
  readonly got: number;
  /** Every replica that was asked or believed down: the owners in the order of the plan, then the fallbacks. */
  readonly replicas: readonly ReplicaAnswer[];
  readonly repairs: Repairs;
}

/** The read repair that keeps later reads from returning an older version. */
export interface Repairs {
  /** The number of replicas to which this read sent the winning version, and the number that confirmed it before the answer. */
  readonly sent: number;
  readonly acknowledged: number;
  /** The number of owners that had to hold the result before the read answered; 0 if the read did not have to wait. */
  readonly needed: number;
  /**
   * The number of owners known to hold the result. It is below `needed` if a sloppy read could not wait for repairs; a later
   * read may then return an older version.
   */
  readonly held: number;
}

export const noRepairs: Repairs = { sent: 0, acknowledged: 0, needed: 0, held: 0 };
