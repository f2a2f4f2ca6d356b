/** Bugs in the rule by which coordinators choose replicas and hedge. */
import { ReplicaSpeed } from '@kv/quorum/internal';
import type { PlantedBug } from '../scenario/planted-bug.ts';

class AlwaysLate extends ReplicaSpeed {
  override lateMs(): number {
    return 0;
  }

  override isStalled(): boolean {
    return true;
  }
}

export const alwaysHedges: PlantedBug = {
  name: 'always-hedges',
  wrong: 'hedges every get at once',
  strategies: (defaults) => ({ ...defaults, replicaSpeed: (otherKind) => new AlwaysLate(otherKind) }),
};
