/**
 * Serves ordinary requests for one key without Hono. Its router, middleware and `Request` and `Response` objects cost more than a get
 * from memory. The shortcut calls the same handlers as the routes, and leaves every request to Hono for which a middleware has work.
 */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { Answer } from '../../../base/http-answer.ts';
import type { Problem } from '../../../base/problem-details.ts';
import { authenticate, type HttpAccess } from '../request/authentication.ts';
import { hasBody } from '../request/ignored-body.ts';
import { recordedParentOf } from '../request/traces.ts';
import type { KeyHandler, KeyHandlers } from './key-routes.ts';

/** Returns `undefined` if the request is not for the shortcut. The promise resolves when the answer is written. */
export type Shortcut = (env: HttpBindings) => Promise<void> | undefined;

export interface KeyShortcutDependencies {
  readonly handlers: KeyHandlers;
  readonly access: HttpAccess | undefined;
  readonly problemOf: (error: unknown) => Problem;
  /** False if a read with this `Host` is refused. Default: every host may read. */
  readonly mayRead?: ((host: string) => boolean) | undefined;
  /** True if the node makes spans. */
  readonly hasTracer: boolean;
}

/** The shortcut serves only the targets and hosts that match these. Hono's adapter validates the others. */
const ordinaryTarget = /^\/v1\/keyspaces\/[\w.-]+\/keys\/[^\\]*$/;
const ordinaryHost = /^[a-z0-9._-]+(?::[1-5]?\d{4})?$/;

export function keyShortcut({ handlers, access, problemOf, mayRead, hasTracer }: KeyShortcutDependencies): Shortcut {
  const othersRead = sharedImmediate();
  const serve = async (handler: KeyHandler, env: HttpBindings): Promise<void> => {
    await othersRead();
    try {
      if (access !== undefined) authenticate(env.incoming, access, 'any');
      send(env, await handler(env));
    } catch (error) {
      send(env, problemOf(error).toAnswer());
    }
  };
  return (env) => {
    const { incoming } = env;
    const { method } = incoming;
    if ((method !== 'GET' && method !== 'PUT' && method !== 'DELETE') || !isOrdinary(incoming)) return undefined;
    if (hasTracer && recordedParentOf(incoming) !== undefined) return undefined;
    if (method !== 'PUT' && hasBody(incoming)) return undefined;
    if (method === 'GET' && mayRead?.(incoming.headers.host ?? '') === false) return undefined;
    return serve(handlers[method], env);
  };
}

/**
 * Returns a function that waits until the event loop has read all sockets. The requests of one turn then pass through parsing, lookup and
 * sending as a group, so the code of each step runs many times while it is in the CPU cache.
 */
function sharedImmediate(): () => Promise<void> {
  let next: Promise<void> | undefined;
  return () =>
    (next ??= new Promise((resolve) => {
      setImmediate(() => {
        next = undefined;
        resolve();
      });
    }));
}

function isOrdinary(incoming: IncomingMessage): boolean {
  const { url = '', headers } = incoming;
  return headers.origin === undefined && ordinaryTarget.test(url) && ordinaryHost.test(headers.host ?? '');
}

function send({ outgoing }: HttpBindings, { status, headers, body }: Answer): void {
  outgoing.writeHead(status, headers).end(body);
}
