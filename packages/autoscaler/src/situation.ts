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
  /** How busy its disk is, 0 to 1. Default 0. */
  readonly diskLoad?: number | undefined;
  /** The fraction of its requests that it refuses because it is busy. Default 0. */
  readonly refused?: number | undefined;
  /** 1 while it lacks processor time, and otherwise 0. Default 0. */
  readonly overloaded?: number | undefined;
  /** The name of this member in decisions. */
  readonly name?: string | undefined;
  /** The name of one of the situation's `dataCentres`. */
  readonly dataCentre?: string | undefined;
}

export interface DataCentre {
  readonly name: string;
  /** The highest number of copies of any key there. It never has fewer members than this. Default 1. */
  readonly copies?: number | undefined;
  /** The number of its members that are down. Default 0. */
  readonly down?: number | undefined;
}

export interface Situation {
  /** From a monotonic clock. */
  readonly nowMs: number;
  /** One for each live member, always in the same order. */
  readonly loads: readonly MemberLoad[];
  /** The number of members that are down. They have no load and do not count for the bounds, but stay members. Default 0. */
  readonly down?: number | undefined;
  /** The key or group of keys with the most requests, which cannot be divided among members, and its fraction of all requests. */
  readonly hotSpot?: { readonly name: string; readonly share: number } | undefined;
  /** The highest number of copies of any key. There are never fewer members than this. Default 1. */
  readonly copies?: number | undefined;
  /**
   * The data centres that are sized by their own loads. Members of other ones count only for the bounds, which apply to
   * the sum. Default: none, so all members share one load.
   */
  readonly dataCentres?: readonly DataCentre[] | undefined;
  /** How many more members the cluster can take. It never grows by more, whatever the bounds say. Default: no limit. */
  readonly vacancies?: number | undefined;
  /**
   * Why nothing may change now, for example because a rebalance runs. Measurements so far are
   * discarded.
   */
  readonly waitingFor?: string | undefined;
}

export interface Decision {
  /** How many members there should be, including those that are down. */
  readonly members: number;
  /**
   * The reason: the name of a measure that stayed above its target; `spare` if fewer members would do; `bounds` if
   * `minMembers`, `maxMembers`, `copies` or `vacancies` decide; `steady` if all is well; `waits` if `waitingFor` is set.
   * More members would not help if it is `hot` (the hot spot causes the load) or `uneven` (the last new member did not).
   */
  readonly rule: Measure | 'spare' | 'bounds' | 'steady' | 'waits' | 'hot' | 'uneven';
  /** The reason in words, with the figures. */
  readonly because: string;
  /** Where to add the members, or each data centre that can spare one, the idlest first. Absent if any place will do. */
  readonly dataCentres?: readonly string[];
}
