import { checkAtLeast, invalid } from '../base/arguments.ts';
import { QuorumError } from '../base/errors.ts';

/**
 * The servers that a request may ask (Cassandra's ReplicaPlan). It is made once per request, so that a request never
 * sees two views of the cluster.
 */
export interface ReplicaPlan {
  /** The owners of the key, distinct. A read asks them in this order: put the nearest first. */
  readonly replicas: readonly string[];
  /** The number of answers needed (W for a write, R for a read), from 1 to `replicas.length`. */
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
   * Names the machine of a server. In a write, a fallback does not count towards W if its machine already holds a copy that does. Default:
   * each server has a machine of its own.
   */
  readonly machineOf?: ((server: string) => string) | undefined;
  /** The coordinator keeps the hints for which there is no fallback. Default: such hints are not kept. */
  readonly coordinator?: string | undefined;
}

/** Returns the fallbacks that may count towards the quorum. Only a sloppy plan has such fallbacks. */
export function countedFallbacks({ sloppy = false, fallbacks = [] }: ReplicaPlan): readonly string[] {
  return sloppy ? fallbacks : [];
}

/** Like `countedFallbacks`, but without owners and repeated names, so that no server counts twice. */
export function distinctFallbacks(plan: ReplicaPlan): readonly string[] {
  const isNew = (server: string, index: number, all: readonly string[]): boolean =>
    all.indexOf(server) === index && !plan.replicas.includes(server);
  return countedFallbacks(plan).filter(isNew);
}

/** Counts the owners that are not believed down. `down` may also name servers that are not owners. */
export function liveOwners({ replicas, down }: ReplicaPlan): number {
  let live = replicas.length;
  if (down?.length) for (const owner of replicas) if (down.includes(owner)) live -= 1;
  return live;
}

/** Returns how many distinct servers could count towards the quorum: the owners that are not believed down, and the fallbacks. */
export function reachableServers(plan: ReplicaPlan): number {
  checkServers(plan);
  return liveOwners(plan) + distinctFallbacks(plan).length;
}

/**
 * A plan that needs more answers than it has servers is valid: its operation is `rejected` or `unavailable`.
 * @throws QuorumError INVALID_QUORUM
 */
export function checkPlan(plan: ReplicaPlan): void {
  checkServers(plan);
  checkAtLeast('needed', plan.needed, 1, 'INVALID_QUORUM');
}

function checkServers(plan: ReplicaPlan): void {
  checkList('replicas', plan?.replicas);
  const { replicas, down, fallbacks, sloppy } = plan;
  if (down !== undefined) checkList('down', down);
  if (sloppy && sloppy !== true) throw invalid('INVALID_QUORUM', 'sloppy must be true or false', sloppy);
  if (sloppy === true && fallbacks !== undefined) checkList('fallbacks', fallbacks);
  for (let index = 1; index < replicas.length; index += 1) {
    for (let earlier = 0; earlier < index; earlier += 1) {
      if (replicas[earlier] !== replicas[index]) continue;
      throw new QuorumError('INVALID_QUORUM', `replicas must be distinct, got ${String(replicas[index])} twice`);
    }
  }
}

function checkList(name: string, given: readonly string[]): void {
  if (!Array.isArray(given)) throw invalid('INVALID_QUORUM', `${name} must be an array of names`, given);
}
