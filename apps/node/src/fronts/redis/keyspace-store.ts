/**
 * A keyspace as a database of the Redis protocol. All connections share it, and one request may carry the commands of
 * several. So it names no caller: each command was admitted and authorised before (see connection-host.ts).
 */
import {
  type AtomicChangeResult,
  type AtomicReadResult,
  type Caller,
  type ChangeRequest,
  type ChangeResult,
  type ClusterNode,
  defaultOptions,
  type GetResult,
  type PutResult,
  type ScanResult,
} from '@kv/cluster-node';
import { isWritten, maxKeyBytes, noVersion } from '@kv/cluster-node/internal';
import type { Version } from '@kv/quorum';
import {
  type Change,
  type CommitOptions,
  type Demand,
  type Guard,
  type KeyState,
  ReplyError,
  type RequestOptions,
  type ScanPage,
  type ScanPosition,
  type Store,
} from '@kv/resp';
import { type AtomicPart, type ChangeCondition } from '@kv/wire';
import { redisKeyspaces } from '../../config/redis-options.ts';
import { GatheredReads } from './gathered-reads.ts';
import { openKeyspace } from './open-keyspace.ts';
import { markTooLarge, refuse, unavailable, unknownOutcome } from './refusals.ts';
import { ask, changeOnce, retry, tryTimeoutMs as timeoutMs } from './retries.ts';
import { cursorAt, positionOf } from './scan-position.ts';

export type RedisMember = Pick<
  ClusterNode,
  | 'id'
  | 'access'
  | 'availability'
  | 'members'
  | 'entrance'
  | 'health'
  | 'refusal'
  | 'issueVersion'
  | 'wallMs'
  | 'status'
  | 'sizes'
  | 'redisAddresses'
>;

const msForEachKey = 10;

export class KeyspaceStore implements Store<Version> {
  readonly keyspace: string;
  readonly maxKeyBytes: number = maxKeyBytes;
  readonly maxValueBytes: number = defaultOptions.maxValueBytes;
  /** Half of the purge delay, as a margin for clock errors. */
  readonly deletionsKeptMs: number = defaultOptions.purgeAfterMs / 2;
  readonly #member: RedisMember;
  readonly #gathered: GatheredReads;
  /** Set while a command creates the keyspace. */
  #creating: Promise<void> | undefined;

  constructor(member: RedisMember, keyspace: string) {
    this.#member = member;
    this.keyspace = keyspace;
    this.#gathered = new GatheredReads((keys, { tenant, arrivedAt }, maxWaitMs) => {
      const request = { keyspace, keys, timeoutMs, maxWaitMs, tenant, arrivedAt };
      return ask((done, refused) => member.entrance.getBatch(undefined, request, done, refused));
    });
  }

  /** A keyspace that does not exist yet will be strong. */
  get isLinearizable(): boolean {
    return this.#member.entrance.topology.keyspace(this.keyspace)?.mode !== 'eventual';
  }

  now(): number {
    return Math.floor(this.#member.wallMs());
  }

  open(
    kind?: Demand['kind'],
    mayCreate = true,
    guard?: Guard & { readonly caller?: Caller | undefined },
  ): Promise<void> | undefined {
    const { entrance } = this.#member;
    const known = entrance.topology.keyspace(this.keyspace);
    if (known !== undefined && known.conflict !== 'siblings') return undefined;
    // Tools scan all databases, and that must not create their keyspaces. So a scan creates only database 0.
    const creates = mayCreate && (kind !== 'scan' || this.keyspace === redisKeyspaces[0]);
    const open = (): Promise<void> => openKeyspace(this.#member, this.keyspace, creates, guard?.caller).catch(refuse);
    if (!creates) return open();
    return (this.#creating ??= open().finally(() => (this.#creating = undefined)));
  }

  read(keys: readonly Uint8Array[], options: RequestOptions = {}): Promise<KeyState<Version>[]> {
    if (!this.#member.entrance.knows(this.keyspace))
      return Promise.resolve(keys.map(() => ({ entry: undefined, version: undefined })));
    const [key] = keys;
    if (key === undefined || keys.length > 1 || options.transaction !== undefined || !this.isLinearizable)
      return this.#readAlone(keys, options);
    return this.#gathered.read(key, options, (result) => (result ? [stateOf(result)] : this.#readAlone(keys, options)));
  }

  #readAlone(keys: readonly Uint8Array[], options: RequestOptions): Promise<KeyState<Version>[]> {
    const { tenant, transaction, arrivedAt } = options;
    const { entrance } = this.#member;
    const { keyspace } = this;
    const [key] = keys;
    return retry(
      async (maxWaitMs) => {
        const result = await ask<GetResult | AtomicReadResult>((done, refused) => {
          if (key !== undefined && keys.length === 1)
            entrance.get(
              undefined,
              { keyspace, key, timeoutMs, maxWaitMs, tenant, transaction, arrivedAt },
              done,
              refused,
            );
          else
            entrance.atomicRead(
              undefined,
              { keyspace, keys, ...inBulk(keys.length, timeoutMs), maxWaitMs, tenant, transaction, arrivedAt },
              done,
              refused,
            );
        }).catch(markTooLarge);
        if (result.outcome === 'found' || result.outcome === 'absent') return [stateOf(result)];
        return result.outcome === 'read' ? result.results.map(stateOf) : unavailable(result.outcome);
      },
      options,
      keys.length,
    );
  }

  async commit(changes: readonly Change<Version>[], options: CommitOptions = {}): Promise<boolean> {
    const parts = changes.map(partOf);
    const [{ key, condition, to } = {}] = parts;
    if (parts.length > 1 || key === undefined || to === undefined) return this.#commitAtomically(parts, options);
    if (condition?.type === 'none' && !this.isLinearizable) return this.#write(key, to, options);
    return (await this.#change(key, to, options, condition)).outcome === 'applied';
  }

  async add(key: Uint8Array, by: number, options: RequestOptions = {}): Promise<number | undefined> {
    const result = await this.#change(key, { type: 'add', by, integer: true }, options);
    if (result.outcome === 'conflict') return undefined;
    if (result.count !== undefined) return result.count;
    throw new ReplyError('the number was added, but the key does not remember the sum; do not repeat it', 'UNKNOWN');
  }

  estimate(): { readonly keys: number; readonly bytes: number } | undefined {
    return this.#member.sizes.estimate(this.keyspace);
  }

  async scan(
    prefix: Uint8Array,
    from: ScanPosition | undefined,
    limit: number,
    options: RequestOptions = {},
  ): Promise<ScanPage> {
    const { entrance } = this.#member;
    const { keyspace } = this;
    const keyspaceId = entrance.topology.keyspace(keyspace)?.id;
    if (keyspaceId === undefined) return { keys: [], next: undefined };
    const cursor = from && cursorAt(from, keyspaceId, prefix);
    const request = {
      keyspace,
      prefix,
      cursor,
      limit,
      values: false,
      tenant: options.tenant,
      arrivedAt: options.arrivedAt,
    };
    return retry(async () => {
      const page = await ask<ScanResult>((done, refused) => entrance.scan(undefined, request, done, refused));
      if (page.outcome !== 'page') return unavailable(page.outcome);
      return {
        keys: page.entries.map(({ key }) => key),
        contentTypes: page.entries.map(({ contentType }) => contentType),
        next: page.cursor && positionOf(page.cursor, page.cursorSplits),
      };
    }, options);
  }

  #change(
    key: Uint8Array,
    to: ChangeRequest['to'],
    options: CommitOptions,
    condition?: ChangeCondition,
  ): ReturnType<typeof changeOnce> {
    const { tenant, transaction, arrivedAt, wantsTurn = false } = options;
    const { keyspace } = this;
    const member = this.#member;
    return changeOnce(
      () => ask<Version>((done, refused) => member.issueVersion(done, refused, to.type === 'delete')),
      (operation) =>
        ask<ChangeResult>((done, refused) =>
          member.entrance.change(
            undefined,
            { keyspace, key, to, condition, wantsTurn, operation, timeoutMs, tenant, transaction, arrivedAt },
            done,
            refused,
          ),
        ),
      options,
    );
  }

  /** The member stamps the change and retries its steps. A retry here would get a new stamp, so an unknown outcome is final. */
  #commitAtomically(parts: readonly AtomicPart[], options: RequestOptions): Promise<boolean> {
    const { tenant, transaction, arrivedAt } = options;
    const request = {
      keyspace: this.keyspace,
      parts,
      ...inBulk(parts.length, defaultOptions.requestTimeoutMs),
      tenant,
      transaction,
      arrivedAt,
    };
    return retry(
      async (maxWaitMs) => {
        const result = await ask<AtomicChangeResult>((done, refused) =>
          this.#member.entrance.atomicChange(undefined, { ...request, maxWaitMs }, done, refused),
        );
        if (result.outcome === 'applied' || result.outcome === 'conflict') return result.outcome === 'applied';
        if (result.outcome === 'unknown') throw unknownOutcome(result.reason, result.receipt);
        return unavailable(result.reason, result.receipt);
      },
      options,
      parts.length,
    );
  }

  /** Writes to an eventual keyspace. The write is retried only if it has not started: hints carry it to owners that missed it. */
  async #write(key: Uint8Array, to: Write, options: RequestOptions): Promise<boolean> {
    const { tenant, arrivedAt } = options;
    const { entrance } = this.#member;
    const { keyspace } = this;
    const write: Parameters<typeof ask<PutResult>>[0] = (done, refused) => {
      if (to.type === 'delete') return entrance.delete(undefined, { keyspace, key, tenant, arrivedAt }, done, refused);
      const { value, contentType, ttlMs, deadline } = to;
      entrance.put(undefined, { keyspace, key, value, contentType, ttlMs, deadline, tenant, arrivedAt }, done, refused);
    };
    const { outcome, receipt } = await retry(() => ask(write), options);
    if (outcome === 'applied' || outcome === 'superseded') return true;
    throw (outcome === 'rejected' ? unavailable : unknownOutcome)('too-few-replicas', receipt);
  }
}

/** Extends the timeout for each key, because each key of an atomic request needs its own rounds. */
function inBulk(keys: number, baseMs: number): { readonly bulk: true; readonly timeoutMs: number } {
  return { bulk: true, timeoutMs: baseMs + keys * msForEachKey };
}

type Write = Extract<NonNullable<AtomicPart['to']>, { type: 'put' | 'delete' }>;

function stateOf(result: Extract<GetResult, { outcome: 'found' | 'absent' }>): KeyState<Version> {
  if (result.outcome === 'found') return { entry: result, version: result.version };
  return { entry: undefined, version: isWritten(result.version) ? result.version : undefined };
}

function conditionOf(expected: KeyState<Version> | undefined): ChangeCondition {
  if (expected === undefined) return { type: 'none' };
  return { type: expected.entry === undefined ? 'absent-since' : 'version', version: expected.version ?? noVersion };
}

function partOf({ key, expected, to }: Change<Version>): AtomicPart & { readonly to?: Write | undefined } {
  const condition = conditionOf(expected);
  if (to === 'keep') return { key, condition };
  if (to === 'delete') return { key, condition, to: { type: 'delete' } };
  const { value, contentType, deadline } = to;
  // `ttlMs: 0` overrides the keyspace's default, because a Redis key without a deadline never expires.
  return { key, condition, to: { type: 'put', value, contentType, ttlMs: 0, deadline } };
}

export function keyspaceOf(store: Store): string {
  return (store as KeyspaceStore).keyspace;
}
