/**
 * The systems that are compared. `baseline` is another checkout of ours. `plain` is ours too, beside which ours with TLS and
 * tokens is measured.
 */

export const engineNames = [
  'ours',
  'baseline',
  'plain',
  'etcd',
  'valkey',
  'mongodb',
  'postgres',
  'ceiling',
  'hono',
] as const;

export type EngineName = (typeof engineNames)[number];

/** What ours is compared with. */
export type PeerName = Exclude<EngineName, 'ours'>;

export const peerNames: readonly PeerName[] = engineNames.filter((name) => name !== 'ours');

/** What is compared to see what TLS costs. */
export const securedEngines: readonly EngineName[] = ['ours', 'plain'];

/** Stores whose reads the slow disk can delay. etcd maps its file into memory, and Valkey keeps all data there. */
export const diskEngines: readonly EngineName[] = ['ours', 'mongodb'];

/** Those that have linearizable changes, ordered scans and watches. */
export const orderedEngines: readonly EngineName[] = ['ours', 'etcd'];

/** Those that have linearizable changes and ordered scans. */
export const transactionalEngines: readonly EngineName[] = [...orderedEngines, 'postgres'];

/** Those whose calls on many keys are measured. */
export const bulkEngines: readonly EngineName[] = ['ours', 'baseline', 'postgres'];
