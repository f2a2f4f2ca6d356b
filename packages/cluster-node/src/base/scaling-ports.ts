/** The port to the policy that decides how many members the cluster should have. */
import type { LoadTold, ScalingTold } from '@kv/wire';

/** The present load of one member. */
export type MemberLoad = Omit<LoadTold, 'type'>;

export interface ScalingSituation {
  /** Monotonic milliseconds. */
  readonly nowMs: number;
  /** One for each live member. `overloaded` is 1 while the member lacks processor time, and otherwise 0. */
  readonly loads: readonly (MemberLoad & {
    readonly name?: string;
    readonly overloaded?: number;
    readonly dataCentre?: string | undefined;
  })[];
  /** The number of members that are down. A decision counts them too. */
  readonly down?: number;
  /** The key or hash tag with the most requests, and its fraction of them. The name does not reveal the key. */
  readonly hotSpot?: { readonly name: string; readonly share: number };
  /** The highest number of copies of any key. */
  readonly copies: number;
  /** The data centres that are sized by their own loads, with the most copies of a key there. Absent if there is only one. */
  readonly dataCentres?: readonly { readonly name: string; readonly copies: number; readonly down: number }[];
  /** How many more members the cluster can take. */
  readonly vacancies?: number;
  /** The reason why the number of members must not change now; `undefined` if it may. */
  readonly waitingFor: string | undefined;
}

export type ScalingDecision = Omit<ScalingTold, 'type' | 'acts' | 'hotSpot'>;

export interface ScalingPorts {
  /** Called once a second at the leader. `Autoscaler` of `@kv/autoscaler` is such a policy. */
  readonly policy: { decide(situation: ScalingSituation): ScalingDecision };
  /**
   * True if the members agree on the policy's decisions, so that the program that starts and stops servers follows
   * them. Otherwise the decisions are only shown.
   */
  readonly acts: boolean;
  /** Returns the event loop utilisation of this process since the last call, 0 to 1. */
  readonly loop: () => number;
}
