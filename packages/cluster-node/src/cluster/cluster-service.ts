/** Keeps this member in the cluster: its identity, its clocks, its view of the other members, and its vote on the topology. */
import type { Uses } from '../base/basics.ts';
import type { BallotCeiling } from './clocks/ballot-ceiling.ts';
import type { MemberClocks } from './clocks/member-clocks.ts';
import { type TopologyHandlerParts, topologyHandlers } from './consensus/topology-service.ts';
import { ownerRecord } from './membership/identity.ts';
import type { Incarnations } from './membership/incarnations.ts';
import type { Membership } from './membership/membership.ts';
import type { Service } from './service.ts';

interface ClusterParts extends TopologyHandlerParts, Uses<'identity'> {
  readonly ceiling: BallotCeiling;
  readonly clocks: MemberClocks;
  readonly incarnations: Incarnations;
  readonly membership: Membership;
}

export function clusterService(parts: ClusterParts): Service {
  const { addresses, ceiling, clocks, identity, incarnations, membership, store, voter } = parts;
  const stored = [store, voter, clocks.stamps, clocks.certain, ceiling, incarnations, addresses];
  return {
    handlers: { ...topologyHandlers(parts), ping: { serve: (_message, _target, reply) => reply({ type: 'pong' }) } },
    start: () => membership.start(),
    tick: () => voter.tick(),
    onTopology: (topology) => membership.onTopology(topology),
    ownRecords: () => [...stored.flatMap((each) => each.ownRecords()), ownerRecord(identity)],
  };
}
