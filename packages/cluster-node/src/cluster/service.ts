/** A service is one job of a member, with all that the member must do for it. `Parts.services` lists the services. */
import type { BatchOperation } from '@kv/lsm-storage/core';
import type { Handlers } from './calls/handler.ts';
import type { PlacedTopology } from './topology/topology.ts';

export interface Service {
  readonly handlers?: Handlers;
  /** Called once, when the member starts. */
  start?(): void;
  /** Called every `tickMs` while the member is ready. */
  tick?(): void;
  /** Called for each new epoch. @param changed the numbers of the ranges whose owners may have changed */
  onTopology?(topology: PlacedTopology, changed: ReadonlySet<number>): void;
  /** The records that the service stores for this member alone. The healer writes them again before it removes damaged data. */
  ownRecords?(): BatchOperation[];
  stop?(): void;
}
