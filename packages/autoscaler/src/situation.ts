/** The input and output of the policy. */
import type { Measure } from './options.ts';

/** The current load and disk usage of one member. */
export interface MemberLoad {
  /** Operations a second that clients sent to it. */
  readonly operations: number;
  /** The utilisation of its event loop, 0 to 1. */
  readonly loop: number;
  /** The fraction of its disk that its data takes, 0 to 1. */
  readonly disk: number;
  /** The 99th percentile of read latency. */
  readonly latencyMs: number;
}

export interface Situation {
  /** From a monotonic clock. */
  readonly nowMs: number;
  /** One for each member. */
  readonly loads: readonly MemberLoad[];
  /** The highest number of copies of any key. There are never fewer members than this. Default 1. */
  readonly copies?: number | undefined;
  /**
   * Why nothing may change now, for example because a member is down or a rebalance runs. Measurements so far are
   * discarded.
   */
  readonly waitingFor?: string | undefined;
}

export interface Decision {
  /** How many members there should be. */
  readonly members: number;
  /**
   * The reason: the name of a measure that stayed above its target; `spare` if fewer members would do; `bounds` if
   * `minMembers`, `maxMembers` or `copies` decide; `steady` if all is well; `waits` if `waitingFor` is set.
   */
  readonly rule: Measure | 'spare' | 'bounds' | 'steady' | 'waits';
  /** The reason in words, with the figures. */
  readonly because: string;
}
