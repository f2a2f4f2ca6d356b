/**
 * Who may do what. The current epoch is asked for each request, so that a token which was revoked is of no use any more on
 * connections that are open either.
 */
import type { AccessEntry, Verb } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { LogFields } from '../../base/ports.ts';
import type { TopologyChanger, TopologyChangeResult } from '../../cluster/consensus/topology-changer.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import type { Service } from '../../cluster/service.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { type AccessChange, changeAccess } from './change-access.ts';

/** The caller: the name in its certificate, which allows everything, or the id of its token and where that came from. */
export type Caller =
  | { readonly certificate: string }
  | { readonly token: string; readonly address?: string | undefined };

export type Permission =
  /** To do all of that with a key, or with all keys that begin with these bytes. */
  | { readonly verbs: readonly Verb[]; readonly keyspace: string; readonly key: Uint8Array }
  /** `any`: what every token may. `metrics`: to see how the cluster is. */
  | { readonly power: 'any' | 'metrics' | 'admin' };

export interface AccessParts extends Uses<'corrected' | 'faults' | 'log' | 'options' | 'ready'> {
  readonly agree: TopologyChanger['agree'];
  readonly membership: Membership;
  readonly topology: () => PlacedTopology;
}

export class AccessControl implements Service {
  /** Number of requests that were refused for lack of rights. */
  forbidden = 0;
  readonly #parts: AccessParts;
  /** In monotonic milliseconds. */
  #cutOffSince: number | undefined;
  /** Whether this member has heard from a majority since it started. Until then it may have been away for any time. */
  #hasHeard = false;

  constructor(parts: AccessParts) {
    this.#parts = parts;
  }

  /**
   * For how long this member has heard from too few voters to know of each token that was revoked; undefined: it hears from a
   * majority.
   */
  get cutOffForMs(): number | undefined {
    return this.#cutOffSince === undefined ? undefined : this.#parts.corrected.monotonicMs() - this.#cutOffSince;
  }

  tick(): void {
    const { topology, membership, corrected } = this.#parts;
    const { voters } = topology().state;
    const heard = voters.filter((voter) => membership.stateOf(voter) === 'alive');
    const hearsMost = 2 * heard.length > voters.length;
    this.#hasHeard ||= hearsMost;
    if (hearsMost) this.#cutOffSince = undefined;
    else this.#cutOffSince ??= corrected.monotonicMs();
  }

  /** By which tokens expire, in whole milliseconds. */
  get nowMs(): number {
    return Math.floor(this.#parts.corrected.wallMs());
  }

  /** Tokens that are valid now. */
  get entries(): readonly AccessEntry[] {
    return (this.#parts.topology().state.access ?? []).filter((entry) => this.#isValid(entry));
  }

  /** Undefined: there is no such token, or it has expired. */
  find(id: string): AccessEntry | undefined {
    const entry = this.#parts.topology().state.access?.find((each) => each.id === id);
    return entry !== undefined && this.#isValid(entry) ? entry : undefined;
  }

  /** @throws RequestError UNAUTHENTICATED, FORBIDDEN, NOT_READY */
  check(caller: Caller, asked: Permission): void {
    if ('certificate' in caller) return;
    const { token: id, address } = caller;
    if (!this.#hasHeard) this.tick();
    const unheardForMs = this.#hasHeard ? (this.cutOffForMs ?? 0) : Number.POSITIVE_INFINITY;
    if (unheardForMs > this.#parts.options.refuseCutOffAfterMs) {
      const detail = 'this member is cut off, and does not know which tokens were revoked';
      throw new RequestError('NOT_READY', `${detail}: ask another one`);
    }
    const entry = this.find(id);
    if (entry === undefined) {
      throw new RequestError('UNAUTHENTICATED', `token ${id} is not valid any more: it has expired, or was revoked`);
    }
    if (may(entry, asked)) return;
    this.forbidden += 1;
    this.#parts.faults.report('access-refused', { reason: 'forbidden', token: id }, { address });
    throw new RequestError('FORBIDDEN', `token ${id} (${entry.name}) may not ${describe(asked)}`);
  }

  /** Writes down that somebody administered the cluster. Names are in it, and never keys, values or tokens. */
  note(caller: Caller, action: string, fields: LogFields): void {
    this.#parts.log.info('audit', { ...caller, action, ...fields });
  }

  /** Has the list changed, for all members. @throws RequestError NOT_READY */
  change(change: AccessChange, timeoutMs: number, done: (result: TopologyChangeResult) => void): void {
    const { ready, agree } = this.#parts;
    if (!ready()) throw new RequestError('NOT_READY', 'this member is still starting');
    agree((current) => changeAccess(current, change), timeoutMs, done);
  }

  #isValid({ expiresMs }: AccessEntry): boolean {
    return expiresMs === undefined || this.nowMs < expiresMs;
  }
}

/** Whether a token with these rights may do that. */
export function may(
  { admin, metrics, grants }: Pick<AccessEntry, 'admin' | 'metrics' | 'grants'>,
  asked: Permission,
): boolean {
  if (admin) return true;
  if ('power' in asked) return asked.power === 'any' || (asked.power === 'metrics' && metrics);
  const { verbs, keyspace, key } = asked;
  const fitting = grants.filter((grant) => ['', keyspace].includes(grant.keyspace) && begins(key, grant.prefix));
  return verbs.every((verb) => fitting.some((grant) => grant.verbs.includes(verb)));
}

/** Whether the key begins with the bytes that these hexadecimal digits stand for. */
function begins(key: Uint8Array, digits: string): boolean {
  for (let at = 0; at < digits.length; at += 2) {
    if (key[at / 2] !== Number.parseInt(digits.slice(at, at + 2), 16)) return false;
  }
  return true;
}

function describe(asked: Permission): string {
  if ('power' in asked) return asked.power === 'admin' ? 'administer the cluster' : 'see how the cluster is';
  const { verbs, keyspace } = asked;
  return `${verbs.join(' and ')} ${verbs.includes('scan') ? 'these keys' : 'this key'} of keyspace ${keyspace}`;
}
