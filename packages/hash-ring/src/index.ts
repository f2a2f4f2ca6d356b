/**
 * Consistent hashing with virtual nodes: which servers hold a key, how evenly they are loaded, and what moves when
 * servers join or leave.
 *
 * `allocate` makes a `Ring` of equal partitions, whose copies follow the servers' weights; `hashedRing` makes one of
 * hashed tokens. Both give the preference list of a token. Everything is a pure function of its arguments.
 * @packageDocumentation
 */
export { allocate, allocateInSteps, type AllocateOptions } from './allocate.ts';
export type { Copies } from './ring/copies.ts';
export { RingError, type RingErrorCode } from './ring/errors.ts';
export { type HashFunction, murmur3 } from './ring/hash.ts';
export { hashTag } from './ring/hash-tag.ts';
export { hashedRing, type HashedRingOptions } from './hashed-ring.ts';
export { idealCopies } from './ideal-copies.ts';
export { type CopyMove, type MovementPlan, planMovement } from './plan-movement.ts';
export type { PreferenceLists } from './ring/preference-lists.ts';
export type { Ring, StoredRing } from './ring/ring.ts';
export { ringOf } from './ring-of.ts';
export type { Server } from './ring/server.ts';
export { type Share, shares } from './shares.ts';
export {
  equalPartitionOf,
  rangeContains,
  rangeWidth,
  type Token,
  tokenCount,
  type TokenRange,
  tokenOf,
} from './ring/token.ts';
