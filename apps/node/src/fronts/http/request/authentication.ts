/**
 * Authenticates each request first, and checks that its caller may use the route. The entrance checks the rights to
 * keys and keyspaces.
 */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { AccessControl, Caller } from '@kv/cluster-node';
import type { MiddlewareHandler } from 'hono';

export interface HttpAccess {
  /** @throws Problem UNAUTHENTICATED */
  readonly callerOf: (incoming: IncomingMessage) => Caller;
  /** @throws RequestError NOT_READY while there is no member */
  readonly control: () => AccessControl;
}

type Power = 'any' | 'metrics' | 'admin';

/** Load balancers and supervisors use these paths, and have neither certificate nor token. */
export const openPaths: ReadonlySet<string> = new Set(['/livez', '/readyz']);

const callers = new WeakMap<IncomingMessage, Caller>();

export function requireAuthentication(access: HttpAccess): MiddlewareHandler<{ Bindings: HttpBindings }> {
  return (context, next) => {
    const { path, method } = context.req;
    if (!openPaths.has(path)) authenticate(context.env.incoming, access, neededFor(method, path));
    return next();
  };
}

/**
 * Finds the caller of a request, and remembers it for {@link callerIn}.
 * @throws Problem if authentication fails, RequestError if the caller's token lacks the permission `power`
 */
export function authenticate(incoming: IncomingMessage, { callerOf, control }: HttpAccess, power: Power): Caller {
  const caller = callerOf(incoming);
  callers.set(incoming, caller);
  if ('token' in caller) control().check(caller, { power });
  return caller;
}

/** Returns undefined if the node does not authenticate. */
export function callerIn(incoming: IncomingMessage): Caller | undefined {
  return callers.get(incoming);
}

/** Like {@link callerIn}, but throws if the request has skipped authentication, so that such a request gains no rights. */
export function authenticatedCaller(incoming: IncomingMessage): Caller {
  const caller = callers.get(incoming);
  if (caller === undefined) throw new Error('a request was served before it was authenticated');
  return caller;
}

export function isReading(method: string): boolean {
  return ['GET', 'HEAD', 'OPTIONS'].includes(method);
}

function neededFor(method: string, path: string): Power {
  if (path === '/' || path === '/metrics') return 'metrics';
  if (/^\/v1\/cluster\b/.test(path)) return isReading(method) ? 'metrics' : 'admin';
  return /^\/v1\/(access|backups)\b/.test(path) ? 'admin' : 'any';
}
