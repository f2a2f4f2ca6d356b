/**
 * Keeps sibling writes away from an owner with a slow disk. The owner that assigns a dot must sync it before any other owner may
 * hear of it, so here a majority of quick disks does not hide a slow one.
 */
import type { Version } from '@kv/quorum';
import { RequestError } from '../../base/errors.ts';
import { isHealthy } from '../../cluster/calls/usable-owners.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { RequestPlan } from '../request/request-plan.ts';

type SlowOwnersParts = Pick<CoordinatorDependencies, 'health' | 'membership' | 'self'>;

const maxRemembered = 4096;

/** A write that a client has stamped cannot be forwarded. So a slow owner refuses it, and the client turns to the next owner at once. */
export class SlowOwnerRefusals {
  readonly #parts: SlowOwnersParts;
  /** The ids of the latest refused writes, the oldest first. */
  readonly #refused = new Set<string>();

  constructor(parts: SlowOwnersParts) {
    this.#parts = parts;
  }

  /**
   * Each write is refused only once: a client that comes back with it reaches no other owner.
   * @throws RequestError NOT_READY
   */
  check({ replicas, needed }: RequestPlan, { ms, counter, actor }: Version): void {
    const { health, self } = this.#parts;
    if (!health.own.slow || !replicas.includes(self)) return;
    if (replicas.filter((owner) => isHealthy(this.#parts, owner)).length < needed) return;
    const id = `${ms} ${counter} ${actor}`;
    if (this.#refused.has(id)) return;
    this.#refused.add(id);
    const [oldest = ''] = this.#refused;
    if (this.#refused.size > maxRemembered) this.#refused.delete(oldest);
    throw new RequestError('NOT_READY', "this node's disk is slow; nothing was written: ask another owner of the key");
  }
}
