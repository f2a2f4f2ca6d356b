/**
 * Finds out who sends a request, and whether they may ask for this at all, before anything else. What they may do with keys and
 * keyspaces is checked where it is done.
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

/** Load balancers and supervisors ask these, and have neither certificate nor token. */
const openPaths: ReadonlySet<string> = new Set(['/livez', '/readyz']);

const callers = new WeakMap<IncomingMessage, Caller>();

/** @param log gets a line for each request that may have changed the cluster */
export function onlyAdmitted(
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

/** Finds the sender of a request, and remembers it for {@link callerIn}. @throws Problem, RequestError if it may not ask */
export function authenticate(incoming: IncomingMessage, { callerOf, control }: HttpAccess, power: Power): Caller {
  const caller = callerOf(incoming);
  callers.set(incoming, caller);
  if ('token' in caller) control().check(caller, { power });
  return caller;
}

/** Undefined: everybody may do everything. */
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
 * Whether the request may have changed keyspaces, members or tokens, or begun a backup. The path holds their names, and no key. Deletions
 * of copied log segments and reports of progress do not count: `kv backup --follow` sends them every few seconds.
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
