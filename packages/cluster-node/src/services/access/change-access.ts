/** Computes the next topology when an access token is created, revoked or rotated. */
import type { AccessEntry, TopologyState } from '@kv/wire';
import { bytesOfAccess } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import { accessProblems, maxTokens } from '../../cluster/topology/token-limits.ts';

export type AccessChange =
  | { readonly kind: 'create'; readonly entry: AccessEntry }
  | { readonly kind: 'revoke'; readonly id: string }
  /** Issues a new token with the same rights and lifetime. The old one stays valid until `untilMs`. */
  | {
      readonly kind: 'rotate';
      readonly id: string;
      readonly to: Pick<AccessEntry, 'id' | 'sha256' | 'createdMs'>;
      readonly untilMs: number;
    };

/** A topology must fit into one frame. */
const maxBytes = 256 * 1024;

/**
 * @returns the same state if the change was made already
 * @throws RequestError UNKNOWN_TOKEN, TOKEN_REPLACED, TOO_MANY_TOKENS, INVALID_TOKEN
 */
export function changeAccess(state: TopologyState, change: AccessChange): TopologyState {
  const { access: before = [] } = state;
  const access = changed(before, change);
  if (access === before) return state;
  const [fault] = accessProblems(access);
  if (fault !== undefined) throw new RequestError('INVALID_TOKEN', fault);
  if (access.length > maxTokens || bytesOfAccess(access) > maxBytes) {
    const detail = `a cluster must have at most ${maxTokens} tokens, and at most ${maxBytes / 1024} KiB of permissions`;
    throw new RequestError('TOO_MANY_TOKENS', `${detail}: revoke some first`);
  }
  return { ...state, epoch: state.epoch + 1, access };
}

function changed(access: readonly AccessEntry[], change: AccessChange): readonly AccessEntry[] {
  if (change.kind === 'revoke') {
    const left = access.filter(({ id }) => id !== change.id);
    return left.length === access.length ? access : left;
  }
  const { id, createdMs } = change.kind === 'create' ? change.entry : change.to;
  if (access.some((entry) => entry.id === id)) return access;
  const next = change.kind === 'create' ? [...access, change.entry] : rotated(access, change);
  return next.filter(({ expiresMs = Number.POSITIVE_INFINITY }) => expiresMs > createdMs);
}

function rotated(
  access: readonly AccessEntry[],
  { id, to, untilMs }: AccessChange & { kind: 'rotate' },
): AccessEntry[] {
  const before = access.find((entry) => entry.id === id);
  if (before === undefined) throw new RequestError('UNKNOWN_TOKEN', `there is no token ${id}`);
  const next = access.findLast((entry) => replaces(entry, before));
  if (next !== undefined) {
    throw new RequestError('TOKEN_REPLACED', `token ${id} was replaced by ${next.id}: rotate that one`);
  }
  const { expiresMs, createdMs } = before;
  const lifetime = expiresMs === undefined ? {} : { expiresMs: to.createdMs + (expiresMs - createdMs) };
  const replaced = { ...before, expiresMs: Math.min(untilMs, expiresMs ?? untilMs) };
  return [...access.map((entry) => (entry === before ? replaced : entry)), { ...before, ...to, ...lifetime }];
}

/**
 * True if `entry` is the successor of `before`: it is newer, has the same rights, and has a longer lifetime. Rotating
 * `before` again would give a token that lives only as long as the overlap.
 */
function replaces(entry: AccessEntry, before: AccessEntry): boolean {
  const lifetimeOf = ({ createdMs, expiresMs = Number.POSITIVE_INFINITY }: AccessEntry): number =>
    expiresMs - createdMs;
  const rightsOf = ({ name, admin, metrics, grants }: AccessEntry): string =>
    JSON.stringify([name, admin, metrics, grants.map(({ verbs, keyspace, prefix }) => [verbs, keyspace, prefix])]);
  const isLater = entry !== before && entry.createdMs >= before.createdMs;
  return isLater && lifetimeOf(entry) > lifetimeOf(before) && rightsOf(entry) === rightsOf(before);
}
