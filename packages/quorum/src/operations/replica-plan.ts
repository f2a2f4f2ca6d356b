/**
 * The servers that a request may ask (Cassandra's ReplicaPlan). It is made once per request, so that a request never
 * sees two views of the cluster.
 */
export interface ReplicaPlan {
  /** The owners of the key, distinct. A read asks them in this order: put the nearest first. */
  readonly replicas: readonly string[];
  /** Answers needed: W of a write, R of a read; 1 to `replicas.length`. */
  readonly needed: number;
  /** Epoch of the topology that the plan was made from. */
  readonly epoch: number;
  /** Owners believed down when the plan was made: a write is not sent to them. Default: none. */
  readonly down?: readonly string[] | undefined;
  /** True if fallbacks may count instead of owners that are down (Dynamo §4.6). Default: false. */
  readonly sloppy?: boolean;
  /** Healthy servers that do not own the key, in the order in which they replace owners. Default: none. */
  readonly fallbacks?: readonly string[] | undefined;
  /**
   * Names the machine of a server. In a write, a fallback does not count if its machine already holds a counted copy.
   * Default: each server has a machine of its own.
   */
  readonly machineOf?: ((server: string) => string) | undefined;
  /** The coordinator keeps the hints for which there is no fallback. Default: such hints are not kept. */
  readonly coordinator?: string | undefined;
}

/** Fallbacks that may be counted: those of a sloppy plan. */
export function countedFallbacks({ sloppy = false, fallbacks = [] }: ReplicaPlan): readonly string[] {
  return sloppy ? fallbacks : [];
}

/** How many distinct servers could be counted, as far as the plan knows. */
export function reachableServers(plan: ReplicaPlan): number {
  return plan.replicas.length - (plan.down?.length ?? 0) + countedFallbacks(plan).length;
}
