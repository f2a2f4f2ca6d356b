/**
 * Authenticates each request first, and checks that its caller may use the route. The entrance checks the rights to
 * keys and keyspaces.
 */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { AccessControl, Caller, Log } from '@kv/cluster-node';
import type { MiddlewareHandler } from 'hono';

export interface HttpAccess {
  /** @throws Problem UNAUTHENTICATED */
  readonly callerOf: (incoming: IncomingMessage) => Caller;
  /** @throws RequestError NOT_READY while there is no member */
  readonly control: () => AccessControl;
}

type Power = 'any' | 'metrics' | 'admin';

/** Load balancers and supervisors use these paths, and have neither certificate nor token. */
const openPaths: ReadonlySet<string> = new Set(['/livez', '/readyz']);

const callers = new WeakMap<IncomingMessage, Caller>();

/** @param log gets a line for each request that may have changed the cluster */
export function requireAuthentication(
  access: HttpAccess,
  log: Pick<Log, 'info'>,
): MiddlewareHandler<{ Bindings: HttpBindings }> {
  return async (context, next) => {
    const { incoming } = context.env;
    const { path, method } = context.req;
    if (openPaths.has(path)) return next();
    const caller = authenticate(incoming, access, neededFor(method, path));
    await next();
    if (!administers(method, path)) return;
    const { remoteAddress: address } = incoming.socket;
    // A client may have sent a whole token in place of its id, in any encoding. An id has eight characters.
    const action = `${method} ${path}`.replace(/(\/access\/+(?:kv_)?[^/]{8})[^/]*/, '$1');
    log.info('audit', { ...caller, action, status: context.res.status, address });
  };
}

/**
 * Finds the caller of a request, and remembers it for {@link callerIn}. @throws Problem, RequestError if it lacks the
 * power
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

/** Like {@link callerIn}, for a node that authenticates. It throws if a request has skipped that step, so the request gains no rights. */
export function authenticatedCaller(incoming: IncomingMessage): Caller {
  const caller = callers.get(incoming);
  if (caller === undefined) throw new Error('a request was served before it was authenticated');
  return caller;
}

/**
 * True if the request may have changed keyspaces, members or tokens, or begun a backup. Its path has their names, and
 * no key. Deletions of copied log segments and progress reports do not count: `kv backup --follow` sends them every few
 * seconds.
 */
function administers(method: string, path: string): boolean {
  if (/^\/v1\/backups\/[^/]+\/(log\/|stored$)/.test(path)) return false;
  return !isReading(method) && /^\/v1\/(keyspaces\/[^/]+$|(cluster|access|backups)\b)/.test(path);
}

function isReading(method: string): boolean {
  return ['GET', 'HEAD', 'OPTIONS'].includes(method);
}

function neededFor(method: string, path: string): Power {
  if (path === '/' || path === '/metrics') return 'metrics';
  if (/^\/v1\/cluster\b/.test(path)) return isReading(method) ? 'metrics' : 'admin';
  return /^\/v1\/(access|backups)\b/.test(path) ? 'admin' : 'any';
}
