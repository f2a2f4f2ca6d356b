/** Logs each request that asks for a change of the cluster, also if it is refused. A new route is logged unless it is listed here. */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { Log } from '@kv/cluster-node';
import { audit } from '@kv/cluster-node/internal';
import type { MiddlewareHandler } from 'hono';
import { matchedRoutes } from 'hono/route';
import { idOfToken } from '../../../security/tokens.ts';
import { callerIn, isReading } from './authentication.ts';

/** These change only keys. */
const dataPaths = /^\/v1\/keyspaces\/[^/]*\/(keys|batch|atomic)\b/;
/** `kv backup --follow` deletes copied log segments and reports its progress every few seconds. */
const followerPaths = /^\/v1\/backups\/[^/]+\/(log\/|stored$)/;
/** Only these paths are logged without a matching route. Any other may be a mistyped path that contains a key. */
const pathsWithoutKeys = /^\/v1\/(cluster|access|backups)\b/;

const details = new WeakMap<IncomingMessage, object>();

/** Adds details that the path does not show to the request's audit line. */
export function addToAudit(incoming: IncomingMessage, more: object): void {
  details.set(incoming, { ...details.get(incoming), ...more });
}

export function isAudited(method: string, path: string): boolean {
  return !isReading(method) && !dataPaths.test(path) && !followerPaths.test(path);
}

/** Register it before the authentication, so that it also sees the requests that are refused there. */
export function auditChanges(log: Pick<Log, 'info'>): MiddlewareHandler<{ Bindings: HttpBindings }> {
  return async (context, next) => {
    const { path, method } = context.req;
    if (!isAudited(method, path)) return next();
    if (!pathsWithoutKeys.test(path) && !matchedRoutes(context).some((route) => route.method === method)) return next();
    const { incoming } = context.env;
    // A socket forgets the address when it closes.
    const { remoteAddress: address } = incoming.socket;
    await next();
    const { status } = context.res;
    const sender = callerIn(incoming) ?? (status === 401 ? claimOf(incoming) : undefined);
    if (sender === undefined) return;
    const query = new URLSearchParams(/\?(.*)/s.exec(incoming.url ?? '')?.[1]);
    const objects = { ...Object.fromEntries(query), ...details.get(incoming) };
    audit(log, {
      ...sender,
      address,
      // A client may have sent a whole token in place of its id, in any encoding. An id has eight characters.
      action: `${method} ${path}`.replace(/(\/access\/+(?:kv_)?[^/]{8})[^/]*/, '$1'),
      details: Object.keys(objects).length > 0 ? objects : undefined,
      status,
      code: (context.error as { readonly code?: unknown } | undefined)?.code,
    });
  };
}

/**
 * Returns the id of an invalid token, such as a revoked one, for the audit log. Anybody can send any id, so it is only a claim.
 * Strangers cannot fill the log in this way: an address with many failures gets 429.
 */
function claimOf({ headers }: IncomingMessage): { readonly claimedToken: string } | undefined {
  const claimedToken = idOfToken(headers.authorization?.replace(/^Bearer +/i, '') ?? '');
  return claimedToken === undefined ? undefined : { claimedToken };
}
