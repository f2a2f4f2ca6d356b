/** The port to the policy that decides how many members the cluster should have. */
import type { LoadTold, ScalingTold } from '@kv/wire';

/** The present load of one member. */
export type MemberLoad = Omit<LoadTold, 'type'>;

export interface ScalingSituation {
  /** Monotonic milliseconds. */
  readonly nowMs: number;
  readonly loads: readonly MemberLoad[];
  /** The most copies that any key has. */
  readonly copies: number;
  /** Why the number of members must not change now; `undefined`: it may change. */
  readonly waitingFor: string | undefined;
}

export type ScalingDecision = Omit<ScalingTold, 'type' | 'acts'>;

export interface ScalingPorts {
  /** Asked once a second, at the member that decides. `Autoscaler` of `@kv/autoscaler` is such a policy. */
  readonly policy: { decide(situation: ScalingSituation): ScalingDecision };
  /**
   * Whether the members agree on the decisions of the policy, so that the program that starts and stops servers follows them. Otherwise the
   * decisions are only shown.
   */
  readonly acts: boolean;
  /** The part of the time since the last call that the event loop of this process worked, 0 to 1. */
  readonly loop: () => number;
}
