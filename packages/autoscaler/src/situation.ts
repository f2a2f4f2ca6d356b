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
  /**
   * The size of its data. If any load has it, the policy weighs what a move costs, keeps a floor, and expects the event
   * loop to be busy as that of a node of this store is.
   */
  readonly bytes?: number | undefined;
  /** Default: a rack of its own. */
  readonly rack?: string | undefined;
  /** Its capacity, relative to the others. Default 1. */
  readonly weight?: number | undefined;
  /** Set while it leaves. Only an `automatic` leave may be cancelled. */
  readonly leaving?: 'automatic' | 'manual' | undefined;
}

/** The function `idealCopies` of `@kv/hash-ring`: how many copies each server holds, by its id. */
export type IdealCopies = (
  servers: readonly { readonly id: string; readonly weight: number; readonly rack?: string }[],
  partitions: number,
  copies: number,
) => ReadonlyMap<string, number>;

/** One step of the floor: the cluster does not shrink below this size until this time. */
export interface FloorStep {
  /** The data centre to which it applies, if the situation lists any. */
  readonly dataCentre?: string | undefined;
  readonly members: number;
  /** On the clock of the situation's `wallMs`. */
  readonly untilMs: number;
}

export interface DataCentre {
  readonly name: string;
  /** The highest number of copies of any key there. It never has fewer members than this. Default 1. */
  readonly copies?: number | undefined;
  /** The number of its members that are down. Default 0. */
  readonly down?: number | undefined;
  /** The number of servers that are wanted there, and have not joined yet. Default 0. */
  readonly starting?: number | undefined;
  /** Each number of copies that some key has there. Default: only `copies`. */
  readonly replicationFactors?: readonly number[] | undefined;
}

export interface Situation {
  /** From a monotonic clock. */
  readonly nowMs: number;
  /** One for each live member, always in the same order. */
  readonly loads: readonly MemberLoad[];
  /** The number of members that are down. They have no load and do not count for the bounds, but stay members. Default 0. */
  readonly down?: number | undefined;
  /** The key or group of keys with the most requests, which cannot be divided among members, and its fraction of all requests. */
  readonly hotSpot?:
    | {
        readonly name: string;
        readonly share: number;
        /** The names of the members that serve it. Default: the busiest members. */
        readonly owners?: readonly string[] | undefined;
      }
    | undefined;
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
  /** Replaces the bounds of the options. */
  readonly bounds?: { readonly minMembers: number; readonly maxMembers: number } | undefined;
  /** True while replicas move. The policy may then grow or cancel a leave, but does not shrink. */
  readonly isMoving?: boolean | undefined;
  /** The number of servers that are wanted, and have not joined yet. A decision counts them. Default 0. */
  readonly starting?: number | undefined;
  /** Each number of copies that some key has. Default: only `copies`. */
  readonly replicationFactors?: readonly number[] | undefined;
  /** Places the copies. Default: an estimate, in which each rack holds an equal part unless there are more racks than copies. */
  readonly idealCopies?: IdealCopies | undefined;
  /** How fast an idle member sends or receives replicas. Default 150,000,000. */
  readonly moveBytesPerSecond?: number | undefined;
  /** The `floor` of earlier decisions, also of other instances. The policy merges it with its own. */
  readonly floor?: readonly FloorStep[] | undefined;
  /** Whenever this number changes, the policy forgets its own floor. Default 0. */
  readonly floorVersion?: number | undefined;
  /** The time for the floor, on a clock that all instances share. Default: `nowMs`. */
  readonly wallMs?: number | undefined;
}

/** Why the size stays as it is. */
export interface Hold {
  /**
   * `minimum`: the bounds or the copies. `load`: fewer members would have too much load or data. `floor`: an earlier peak.
   * `delay`: the reason for a change has not lasted long enough. `down`: a member is down.
   */
  readonly by: 'minimum' | 'load' | 'floor' | 'delay' | 'down';
  /** The reason in words, without the time that is left. */
  readonly because: string;
  /** How long it still holds if the load stays as it is. Absent if it has no end. */
  readonly forMs?: number;
}

export interface Decision {
  /** How many members there should be, including those that are down or starting, and without those that go on leaving. */
  readonly members: number;
  /**
   * The reason: the name of a measure that stayed above its target; `spare` if fewer members would do; `bounds` if
   * `minMembers`, `maxMembers`, `copies` or `vacancies` decide; `steady` if all is well; `waits` if `waitingFor` is set,
   * or if the change that is in progress will do.
   * More members would not help if it is `hot` (the hot spot causes the load) or `uneven` (the last new member did not).
   */
  readonly rule: Measure | 'spare' | 'bounds' | 'steady' | 'waits' | 'hot' | 'uneven';
  /** The reason in words, with the figures. */
  readonly because: string;
  /** Where to add the members, or each data centre that can spare one, the idlest first. Absent if any place will do. */
  readonly dataCentres?: readonly string[];
  /** The racks in which the load needs a server, the smallest first. Absent if any rack will do. */
  readonly racks?: readonly string[];
  /** The names of the members whose automatic leave is to be cancelled. `members` counts them. */
  readonly cancelLeaves?: readonly string[];
  /** The `members` that the load needs, if `maxMembers` or `vacancies` allow only fewer. This field and the next ones need `bytes`. */
  readonly needed?: number;
  /** Present if the rule is `steady`. */
  readonly hold?: Hold;
  /** The wanted size, or else the next size that relieves the busiest member, and how long the moves would take at the present load. */
  readonly growth?: { readonly members: number; readonly ms: number };
  /** Store it, and pass it to the next instance. It stays the same array until it changes, a few times a day under a steady load. */
  readonly floor?: readonly FloorStep[];
}
