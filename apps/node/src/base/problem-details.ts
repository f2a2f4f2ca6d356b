/** The errors of the HTTP API, as RFC 9457 problem details. Each has a stable code and one status. */
import { type Answer, toResponse } from './http-answer.ts';

/** Frozen: programs compare these codes. Add, never rename. */
export const problemTypes = {
  INVALID_TARGET: { status: 400, title: 'Invalid request target' },
  INVALID_ENCODING: { status: 400, title: 'Invalid key encoding' },
  INVALID_PARAMETER: { status: 400, title: 'Invalid parameter' },
  UNKNOWN_PARAMETER: { status: 400, title: 'Unknown query parameter' },
  INVALID_BODY: { status: 400, title: 'Incomplete body' },
  MALFORMED_BODY: { status: 400, title: 'Malformed body' },
  CONFIRMATION_NEEDED: { status: 400, title: 'Confirmation required' },
  INVALID_KEYSPACE: { status: 400, title: 'Invalid keyspace name or settings' },
  KEY_EMPTY: { status: 400, title: 'Empty key' },
  KEY_TOO_LONG: { status: 400, title: 'Key too long' },
  INVALID_KEYS: { status: 400, title: 'Too many or duplicate keys' },
  INVALID_QUORUM: { status: 400, title: 'Invalid quorum or consistency level' },
  INVALID_CONTENT_TYPE: { status: 400, title: 'Invalid content type' },
  INVALID_CONDITION: { status: 400, title: 'Invalid condition' },
  INVALID_TTL: { status: 400, title: 'Invalid time to live' },
  INVALID_LIMIT: { status: 400, title: 'Invalid page limit' },
  INVALID_CURSOR: { status: 400, title: 'Invalid cursor' },
  INVALID_VALUE: { status: 400, title: 'Invalid value' },
  INVALID_VERSION: { status: 400, title: 'Invalid version' },
  INVALID_CONTEXT: { status: 400, title: 'Invalid causal context' },
  INVALID_CHANGE_ID: { status: 400, title: 'Invalid idempotency key' },
  INVALID_TOKEN: { status: 400, title: 'Invalid token settings' },
  INVALID_PARTITIONS: { status: 400, title: 'Invalid number of partitions' },
  ADDRESS_UNREACHABLE: { status: 400, title: 'Address unreachable from other nodes' },
  STAMP_TOO_FAR_AHEAD: { status: 400, title: 'Timestamp too far in the future' },
  NOT_SUPPORTED: { status: 400, title: 'Not supported' },
  TLS_REQUIRED: { status: 400, title: 'TLS required' },
  UNAUTHENTICATED: { status: 401, title: 'Authentication required' },
  FORBIDDEN: { status: 403, title: 'Permission denied' },
  ORIGIN_REFUSED: { status: 403, title: 'Origin or host not allowed' },
  NOT_FOUND: { status: 404, title: 'Not found' },
  KEY_NOT_FOUND: { status: 404, title: 'Key not found' },
  UNKNOWN_KEYSPACE: { status: 404, title: 'Keyspace not found' },
  UNKNOWN_TOKEN: { status: 404, title: 'Token not found' },
  UNKNOWN_MEMBER: { status: 404, title: 'Node not found' },
  UNKNOWN_BACKUP: { status: 404, title: 'Backup not found on this node' },
  METHOD_NOT_ALLOWED: { status: 405, title: 'Method not allowed' },
  KEYSPACE_EXISTS: { status: 409, title: 'Keyspace already exists' },
  LOCK_DELAYED: { status: 409, title: 'Lock delayed after a rename or restore' },
  CHANGES_NOT_KEPT: { status: 409, title: 'Change history not enabled' },
  KEYSPACE_FIXED: { status: 409, title: 'This keyspace setting cannot be changed' },
  KEYSPACE_RESIZING: { status: 409, title: 'Another keyspace is being resized' },
  NAME_TAKEN: { status: 409, title: 'Node name already in use' },
  ADDRESS_TAKEN: { status: 409, title: 'Address already in use' },
  TOO_MANY_MEMBERS: { status: 409, title: 'Too many nodes' },
  NO_ROOM: { status: 409, title: 'Not enough disk space for new replicas' },
  TOO_FEW_MEMBERS: { status: 409, title: 'Too few nodes would remain' },
  MEMBER_DOWN: { status: 409, title: 'A node is down' },
  MEMBER_LEFT: { status: 409, title: 'The node has left the cluster' },
  NOT_WANTED: { status: 409, title: 'Scale-in not wanted' },
  NOTHING_MOVES: { status: 409, title: 'No rebalance in progress' },
  RANGES_MOVING: { status: 409, title: 'Rebalance in progress' },
  MEMBER_ALIVE: { status: 409, title: 'The node is still alive' },
  DATA_LOSS: { status: 409, title: 'Acknowledged writes may be lost' },
  MEMBERS_TOO_OLD: { status: 409, title: 'Node upgrade required' },
  TOKEN_REPLACED: { status: 409, title: 'Token already rotated' },
  BACKUP_UNDER_WAY: { status: 409, title: 'Another backup is in progress' },
  BACKUP_REPLACED: { status: 409, title: 'Backup replaced by another' },
  TOO_MANY_TOKENS: { status: 409, title: 'Too many tokens' },
  TOO_MANY_KEYSPACES: { status: 409, title: 'Too many keyspaces' },
  REQUEST_TIMEOUT: { status: 408, title: 'Request timeout' },
  TOO_MANY_SIBLINGS: { status: 409, title: 'Too many siblings' },
  WRITE_TOO_OLD: { status: 409, title: 'Too old to retry safely' },
  OPERATION_FORGOTTEN: { status: 409, title: 'Change too old to retry safely' },
  CONDITION_FAILED: { status: 412, title: 'Precondition failed' },
  ANSWER_TOO_LARGE: { status: 413, title: 'Response too large' },
  VALUE_TOO_LARGE: { status: 413, title: 'Value or body too large' },
  EXPECTATION_FAILED: { status: 417, title: 'Unsupported Expect header' },
  TOO_MANY_ATTEMPTS: { status: 429, title: 'Too many failed authentication attempts' },
  HEADER_TOO_LARGE: { status: 431, title: 'Request headers too large' },
  INTERNAL_ERROR: { status: 500, title: 'Internal server error' },
  NOT_READY: { status: 503, title: 'Node not ready' },
  BUSY: { status: 503, title: 'The node is overloaded' },
  TOO_FEW_REPLICAS: { status: 503, title: 'Too few replicas available' },
  TOO_FEW_VOTERS: { status: 503, title: 'Too few voters available' },
  REFUSED: { status: 503, title: 'Refused by all replicas' },
  CONTEXT_FULL: { status: 503, title: 'Causal context full' },
  REPAIR_INCOMPLETE: { status: 503, title: 'Read repair incomplete' },
  DEADLINE_PASSED: { status: 504, title: 'Deadline exceeded' },
  CHANGE_UNKNOWN: { status: 504, title: 'Outcome of the change unknown' },
  DISK_FULL: { status: 507, title: 'Disk full' },
} as const satisfies Record<string, { status: number; title: string }>;

export type ProblemCode = keyof typeof problemTypes;

/** An error that fails a request. The HTTP application turns it into the response. */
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
    // Without `no-cache`, a cache may store the 404 for a key that has no value (RFC 9110 §15.1).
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

/** Returns the options that add an outcome to a problem, for statuses that do not imply the outcome. */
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
