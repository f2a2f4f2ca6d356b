/**
 * The client for browsers and edge runtimes. It has the same exports as the one for Node, whose types describe both.
 * @packageDocumentation
 */
export {
  AtomicChange,
  bulkLoad,
  connectWith,
  createClientWith,
  deletePrefix,
  Keyspace,
  Keyspaces,
  KvClient,
  KvError,
  remove,
} from '../core/index.ts';
export { connect, createClient } from './connect.ts';
export { fromEnv } from './from-env.ts';
