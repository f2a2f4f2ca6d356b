/** How a node stores the keys of Redis clients, for `kv import`. */
export type { Entry } from '@kv/resp';
export { hashEntry, stringEntry } from '@kv/resp/internal';
export { redisKeyspaces } from '../config/redis-options.ts';
