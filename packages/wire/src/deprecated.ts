/** Names from earlier releases. New code must not use them. */

// Releases up to 0.2.0 exported these internal layouts by accident, as types only.
export type { requestMessages } from './messages/any-request.ts';
export type { changeMessages } from './messages/change.ts';
export type { clientMessages } from './messages/client.ts';
export type { checkElastic, elastic } from './messages/elastic.ts';
export type { gossipMessages } from './messages/gossip.ts';
export type { keyspaceMessages } from './messages/keyspace-change.ts';
export type { conflictRule, keyspace, keyspaceMode, level } from './messages/keyspace.ts';
export type { purgeMessages } from './messages/purge.ts';
export type { takeoverMessages } from './messages/rebalance.ts';
export type { registerMessages, registerValue, remembered } from './messages/register.ts';
export type { replicaMessages, want } from './messages/replica.ts';
export type { scalingMessages } from './messages/scaling.ts';
export type { scanMessages, scannedEntry } from './messages/scan.ts';
export type { siblingMessages } from './messages/sibling.ts';
export type { acceptedTopology, topologyRegisterMessages } from './messages/topology-register.ts';
export type { bareTopologyState, topologyMessages, topologyState } from './messages/topology.ts';
export type { treeMessages } from './messages/tree.ts';
