/** `GET /v1/whoami`: the caller's permissions, so that a program can offer only the allowed actions. */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { authenticatedCaller, type HttpAccess } from '../request/authentication.ts';
import { readParameters } from '../request/parameters.ts';
import { describeWhoami } from './access-openapi.ts';
import { viewToken } from './access-routes.ts';

const everything = { admin: true, metrics: true, allow: [] };

/** @param access undefined if the node authenticates no one */
export function addWhoamiRoute(app: Hono<{ Bindings: HttpBindings }>, access: HttpAccess | undefined): void {
  app.get('/v1/whoami', describeRoute(describeWhoami), (context) => {
    const { incoming } = context.env;
    readParameters(incoming, []);
    if (access === undefined) return context.json({ kind: 'anyone', ...everything });
    const caller = authenticatedCaller(incoming);
    if ('certificate' in caller) return context.json({ kind: 'certificate', name: caller.certificate, ...everything });
    const entry = access.control().find(caller.token);
    if (entry === undefined) throw new Problem('UNAUTHENTICATED', `token ${caller.token} has expired`);
    return context.json({ kind: 'token', ...viewToken(entry) });
  });
}
