/** Names from earlier releases. New code must not use them. */
import type { RequestedQuorum } from './base/levels.ts';

/** @deprecated Use {@link RequestedQuorum}. */
export type AskedQuorum = RequestedQuorum;
