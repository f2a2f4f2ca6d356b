/**
 * A simulated cluster of gossipers in virtual time, for testing code that builds on gossip.
 *
 * @packageDocumentation
 */
export {
  type ObservedEffect,
  type SentMessage,
  SimulatedCluster,
  type SimulatedClusterOptions,
} from './simulated-cluster.ts';
