/** The errors of the HTTP API, as RFC 9457 problem details. Each has a stable code and one status. */
import { type Answer, toResponse } from './http-answer.ts';

/** Frozen: programs compare these codes. Add, never rename. */
export const problemTypes = {
  INVALID_TARGET: { status: 400, title: 'The request target cannot be read' },
  INVALID_ENCODING: { status: 400, title: 'The key is not encoded as it must be' },
  INVALID_PARAMETER: { status: 400, title: 'A query parameter has a value that it cannot have' },
  UNKNOWN_PARAMETER: { status: 400, title: 'There is no such query parameter' },
  INVALID_BODY: { status: 400, title: 'The body ended early' },
  MALFORMED_BODY: { status: 400, title: 'The body is not what it must be' },
  CONFIRMATION_NEEDED: { status: 400, title: 'This must be confirmed' },
  INVALID_KEYSPACE: { status: 400, title: 'There cannot be such a keyspace' },
  KEY_EMPTY: { status: 400, title: 'The key is empty' },
  KEY_TOO_LONG: { status: 400, title: 'The key is too long' },
  INVALID_KEYS: { status: 400, title: 'An atomic request has too many keys, or names one twice' },
  INVALID_QUORUM: { status: 400, title: 'The number of replicas asked for cannot be met' },
  INVALID_CONTENT_TYPE: { status: 400, title: 'The content type cannot be stored' },
  INVALID_CONDITION: { status: 400, title: 'A condition of the request cannot be read' },
  INVALID_TTL: { status: 400, title: 'The time to live is not one' },
  INVALID_LIMIT: { status: 400, title: 'The limit is not one that a page can have' },
  INVALID_CURSOR: { status: 400, title: 'The cursor is corrupted, or of another scan' },
  INVALID_VALUE: { status: 400, title: 'The value is not written as it must be' },
  INVALID_VERSION: { status: 400, title: 'The version is not one' },
  INVALID_CONTEXT: { status: 400, title: 'The context was not read from this key' },
  INVALID_CHANGE_ID: { status: 400, title: 'The idempotency key is not one' },
  INVALID_TOKEN: { status: 400, title: 'There cannot be such a token' },
  INVALID_PARTITIONS: { status: 400, title: 'The cluster cannot have this number of partitions' },
  ADDRESS_UNREACHABLE: { status: 400, title: 'The other nodes cannot reach this address' },
  STAMP_TOO_FAR_AHEAD: { status: 400, title: "The version's timestamp is too far in the future" },
  NOT_SUPPORTED: { status: 400, title: 'Not supported' },
  TLS_REQUIRED: { status: 400, title: 'The connection is not encrypted' },
  UNAUTHENTICATED: { status: 401, title: 'This node does not know who asks' },
  FORBIDDEN: { status: 403, title: 'The token may not do this' },
  ORIGIN_REFUSED: { status: 403, title: 'Origin or host not allowed' },
  NOT_FOUND: { status: 404, title: 'There is nothing at this path' },
  KEY_NOT_FOUND: { status: 404, title: 'The key has no value' },
  UNKNOWN_KEYSPACE: { status: 404, title: 'There is no such keyspace' },
  UNKNOWN_TOKEN: { status: 404, title: 'There is no such token' },
  UNKNOWN_MEMBER: { status: 404, title: 'There is no such node' },
  UNKNOWN_BACKUP: { status: 404, title: 'This node keeps nothing for this backup' },
  METHOD_NOT_ALLOWED: { status: 405, title: 'The method is not supported here' },
  KEYSPACE_EXISTS: { status: 409, title: 'There is such a keyspace already' },
  LOCK_DELAYED: { status: 409, title: 'The lock may have a holder from before a rename or restore' },
  CHANGES_NOT_KEPT: { status: 409, title: 'The keyspace keeps no changes' },
  KEYSPACE_FIXED: { status: 409, title: 'This of a keyspace cannot change' },
  KEYSPACE_RESIZING: { status: 409, title: 'Another keyspace still gives up replicas' },
  NAME_TAKEN: { status: 409, title: 'There is a node of this name already' },
  ADDRESS_TAKEN: { status: 409, title: 'There is a node at this address already' },
  TOO_MANY_MEMBERS: { status: 409, title: 'There are too many nodes' },
  NO_ROOM: { status: 409, title: 'A node lacks disk space for its new replicas' },
  TOO_FEW_MEMBERS: { status: 409, title: 'Too few nodes would be left' },
  MEMBER_DOWN: { status: 409, title: 'This cannot be while a node is down' },
  MEMBER_LEFT: { status: 409, title: 'This node has left the cluster' },
  NOT_WANTED: { status: 409, title: 'The cluster does not want fewer nodes' },
  NOTHING_MOVES: { status: 409, title: 'No replica moves at the moment' },
  RANGES_MOVING: { status: 409, title: 'Replicas are moving' },
  MEMBER_ALIVE: { status: 409, title: 'The node answers' },
  DATA_LOSS: { status: 409, title: 'Values that were acknowledged may be lost by this' },
  MEMBERS_TOO_OLD: { status: 409, title: 'Some nodes run a release that is too old for this' },
  TOKEN_REPLACED: { status: 409, title: 'The token was replaced already' },
  BACKUP_UNDER_WAY: { status: 409, title: 'Another backup is being made' },
  BACKUP_REPLACED: { status: 409, title: 'The log is kept for another backup now' },
  TOO_MANY_TOKENS: { status: 409, title: 'There are too many tokens' },
  TOO_MANY_KEYSPACES: { status: 409, title: 'There are too many keyspaces' },
  REQUEST_TIMEOUT: { status: 408, title: 'The request took too long to arrive' },
  TOO_MANY_SIBLINGS: {
    status: 409,
    title: 'The key has too many siblings: read the key, merge its values, write the result with the context',
  },
  WRITE_TOO_OLD: { status: 409, title: 'Whether the write was made before is not known any more' },
  OPERATION_FORGOTTEN: { status: 409, title: 'Whether the change was made before is not known any more' },
  CONDITION_FAILED: { status: 412, title: 'The condition of the request does not hold' },
  ANSWER_TOO_LARGE: { status: 413, title: 'The answer would be too large' },
  VALUE_TOO_LARGE: { status: 413, title: 'The value or the body is too large' },
  EXPECTATION_FAILED: { status: 417, title: 'The request expects what is not known here' },
  TOO_MANY_ATTEMPTS: { status: 429, title: 'Too many requests from this address were refused' },
  HEADER_TOO_LARGE: { status: 431, title: 'The request line and headers are too long' },
  INTERNAL_ERROR: { status: 500, title: 'Something went wrong on this node' },
  NOT_READY: { status: 503, title: 'This node does not serve requests now' },
  BUSY: { status: 503, title: 'Too much waits here already' },
  TOO_FEW_REPLICAS: { status: 503, title: 'Too few replicas can answer' },
  TOO_FEW_VOTERS: { status: 503, title: 'Too few nodes that decide about the topology can be reached' },
  REFUSED: { status: 503, title: 'Every replica refused' },
  CONTEXT_FULL: { status: 503, title: 'The context of the key is full' },
  REPAIR_INCOMPLETE: { status: 503, title: 'Too few replicas hold the newest version' },
  DEADLINE_PASSED: { status: 504, title: 'The deadline passed' },
  CHANGE_UNKNOWN: { status: 504, title: 'Nobody knows yet whether the change was made' },
  DISK_FULL: { status: 507, title: 'The disk is full' },
} as const satisfies Record<string, { status: number; title: string }>;

export type ProblemCode = keyof typeof problemTypes;

/** Ends a request. The HTTP application turns it into the answer. */
export class Problem extends Error {
  override readonly name = 'Problem';
  readonly code: ProblemCode;
  /** Extra members of the JSON body. */
  readonly members: Readonly<Record<string, unknown>>;
  readonly headers: Readonly<Record<string, string>>;

  constructor(code: ProblemCode, detail: string, options: ProblemOptions = {}) {
    super(detail, { cause: options.cause });
    this.code = code;
    this.members = options.members ?? {};
    this.headers = options.headers ?? {};
  }

  get status(): number {
    return problemTypes[this.code].status;
  }

  /** Returns the JSON body. It never includes a stack or a cause. */
  toBody(): string {
    const { status, title } = problemTypes[this.code];
    const type = `urn:kv:problem:${this.code}`;
    return `${JSON.stringify({ type, title, status, code: this.code, detail: this.message, ...this.members })}\n`;
  }

  toAnswer(): Answer {
    const body = Buffer.from(this.toBody());
    // Without `no-cache` a cache may keep the answer that a key has no value (RFC 9110 §15.1).
    const usual = { 'content-type': problemMediaType, 'cache-control': 'no-cache' };
    const headers = { ...usual, ...hints[this.status], ...this.headers, 'content-length': String(body.length) };
    return { status: this.status, headers, body };
  }

  toResponse(): Response {
    return toResponse(this.toAnswer());
  }
}

export interface ProblemOptions {
  readonly members?: Readonly<Record<string, unknown>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly cause?: unknown;
}

/** Adds the outcome to a problem whose status does not imply it. */
export function withOutcome(outcome: 'rejected' | 'unknown'): ProblemOptions {
  return { members: { outcome }, headers: { 'kv-outcome': outcome } };
}

export const problemMediaType = 'application/problem+json';

export function isProblemCode(code: string): code is ProblemCode {
  return Object.hasOwn(problemTypes, code);
}

/** Headers by status: when to retry, and how to authenticate (RFC 9110 §11.6.1). */
const hints: Readonly<Record<number, Readonly<Record<string, string>>>> = {
  401: { 'www-authenticate': 'Bearer' },
  429: { 'retry-after': '60' },
  503: { 'retry-after': '1' },
};
