/** Names that only the packages of this workspace use. They may change in any release. */
export { chooseReplica, ReplicaSpeed, type Weight } from './latency/replica-speed.ts';
