/** The messages of an exchange. Each request has one response, and the responder keeps no state. */
import type { Entry } from './entry-source.ts';

/** `compare` asks which of these nodes differ at the peer. `list` asks for the peer's entries below these nodes. */
export type ExchangeRequest = CompareRequest | ListRequest;
export type ExchangeResponse = CompareResponse | ListResponse;

export interface CompareRequest {
  readonly type: 'compare';
  /** 1 to 5. */
  readonly level: number;
  /** Numbers of nodes of that level, ascending, at most {@link exchangeLimits.nodes}. */
  readonly nodes: readonly number[];
  /** Eight bytes for each node. */
  readonly hashes: Uint8Array;
}

export interface CompareResponse {
  readonly type: 'compared';
  /** Levels of the responder's tree. Nothing below them can be compared. */
  readonly levels: number;
  /** The requested nodes whose hashes differ at the responder. */
  readonly differing: readonly number[];
}

export interface ListRequest {
  readonly type: 'list';
  readonly level: number;
  /** Ascending, at most {@link exchangeLimits.nodes}. */
  readonly nodes: readonly number[];
  readonly after: Uint8Array | undefined;
  readonly through: Uint8Array | undefined;
  /** 1 to {@link exchangeLimits.entries}. */
  readonly limit: number;
}

export interface ListResponse {
  readonly type: 'listed';
  readonly entries: readonly Entry[];
  /** See `Listing.through`. */
  readonly through: Uint8Array | undefined;
}

/** The limits of a message. A decoder must check them before it allocates. */
export const exchangeLimits: { readonly nodes: number; readonly entries: number } = { nodes: 4096, entries: 1024 };
