/**
 * Consensus on the topology: the two rounds of CASPaxos, whose value is a whole topology, and the messages that
 * distribute a decided topology and confirm its use. The acceptor is in `@kv/quorum`.
 */
import type { Accepted, AcceptorReply, Ballot } from '@kv/quorum';
import { list, type MessageLayouts, oneOf, optional, struct } from '../layout/composites.ts';
import { ballot, uuid } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { u64 } from '../layout/scalars.ts';
import { bareTopologyState, type TopologyState, topologyState } from './topology.ts';

export interface TopologyPrepare {
  readonly type: 'topology-prepare';
  readonly ballot: Ballot;
}

export interface TopologyAccept {
  readonly type: 'topology-accept';
  readonly ballot: Ballot;
  readonly topology: TopologyState;
}

/** Sent once the acceptor's state is durable. */
export interface TopologyReply {
  readonly type: 'topology-reply';
  readonly reply: AcceptorReply<TopologyState>;
}

/** Sends a decided topology to a member. */
export interface TopologyAdopt {
  readonly type: 'topology-adopt';
  readonly topology: TopologyState;
}

/** Sent once the member has durably adopted this epoch or a later one. */
export interface TopologyAdopted {
  readonly type: 'topology-adopted';
  readonly epoch: number;
}

/** Reports to a client that its change is decided, but that some members may not use it yet. */
export interface TopologyBehind {
  readonly type: 'topology-behind';
  /** Without its parts. */
  readonly topology: TopologyState;
  /** Ids of the members that have not confirmed it, at most 1024. */
  readonly behind: readonly string[];
}

export type TopologyRegisterMessage =
  | TopologyPrepare
  | TopologyAccept
  | TopologyReply
  | TopologyAdopt
  | TopologyAdopted
  | TopologyBehind;

export const acceptedTopology: Layout<Accepted<TopologyState>> = struct<Accepted<TopologyState>>({
  ballot,
  value: topologyState,
});

const reply = oneOf<AcceptorReply<TopologyState>, 'type'>('type', {
  promised: [1, { accepted: optional(acceptedTopology) }],
  accepted: [2, {}],
  outbid: [3, { promised: ballot }],
});

export const topologyBehind: MessageLayouts<TopologyBehind>['topology-behind'] = [
  49,
  { topology: bareTopologyState, behind: list(uuid, 1024) },
];

export const topologyRegisterMessages: MessageLayouts<TopologyRegisterMessage> = {
  'topology-prepare': [44, { ballot }],
  'topology-accept': [45, { ballot, topology: topologyState }],
  'topology-reply': [46, { reply }],
  'topology-adopt': [47, { topology: topologyState }],
  'topology-adopted': [48, { epoch: u64 }],
  'topology-behind': topologyBehind,
};
