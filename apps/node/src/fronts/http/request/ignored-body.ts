/**
 * Checks the body of a request whose route reads none. Clients often put parameters into a body, and the request would then run with
 * other values than they asked for. The route's OpenAPI description names its parameters, so a new route needs no code here.
 */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { MiddlewareHandler } from 'hono';
import { matchedRoutes } from 'hono/route';
import { type DescribeRouteOptions, uniqueSymbol } from 'hono-openapi';
import { parseDuration } from '../../../base/duration.ts';
import { Problem } from '../../../base/problem-details.ts';
import { readBoundedBody, readJsonBody } from './body.ts';
import { parseRequestTarget } from './request-target.ts';

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly schema?: { readonly type?: string; readonly default?: unknown };
}

/** A larger body is no list of parameters, so it passes unread. */
const maxBytes = 64 * 1024;

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}

/** Refuses a body that gives a parameter another value than the request uses. Any other body, such as that of a webhook, passes. */
export const checkIgnoredBody: MiddlewareHandler<{ Bindings: HttpBindings }> = async (context, next) => {
  const { incoming } = context.env;
  if (!hasBody(incoming)) return next();
  const description = matchedRoutes(context)
    .map(({ handler }) => (handler as { [uniqueSymbol]?: { spec: DescribeRouteOptions } })[uniqueSymbol]?.spec)
    .find((spec) => spec !== undefined);
  const parameters = ((description?.parameters ?? []) as Parameter[]).filter((each) => each.in !== 'path');
  if (description?.requestBody !== undefined || parameters.length === 0) return next();
  for (const [field, value] of await readFields(incoming)) {
    const parameter = parameters.find(({ name }) => stemOf(name) === stemOf(field));
    if (parameter === undefined || value === null || isSame(value, usedValue(parameter, incoming))) continue;
    const { name } = parameter;
    const place = parameter.in === 'query' ? `in the URL, as ?${name}=…` : `as the header ${name}`;
    throw new Problem('MALFORMED_BODY', `${name} must be sent ${place}, because this request ignores its body`);
  }
  return next();
};

/** `curl -d` labels JSON as a form, so the content decides how the body is read. */
async function readFields(incoming: IncomingMessage): Promise<Iterable<readonly [string, unknown]>> {
  const bytes = await readBoundedBody(incoming, maxBytes).then((body) => Buffer.from(body), passIfTooLarge);
  if (bytes === undefined) return [];
  const type = incoming.headers['content-type'] ?? '';
  if (/^multipart\/form-data/i.test(type)) {
    return await new Response(bytes, { headers: { 'content-type': type } }).formData().catch((cause: unknown) => {
      throw new Problem('MALFORMED_BODY', 'the body must be multipart/form-data, as its Content-Type says', { cause });
    });
  }
  try {
    const { value } = readJsonBody(bytes);
    // A bare number can only be meant as the amount of an increment.
    return typeof value === 'number' ? [['by', value]] : Object.entries(value ?? {});
  } catch {
    return new URLSearchParams(bytes.toString().trim());
  }
}

function passIfTooLarge(error: unknown): undefined {
  if (error instanceof Problem && error.code === 'VALUE_TOO_LARGE') return undefined;
  throw error;
}

/** Makes the spellings of one name equal: `accept-data-loss` and `acceptDataLoss`, `ttl` and `ttlMs`, `dry` and `dryRun`. */
function stemOf(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[-_]/g, '')
    .replaceAll(/^kv|(?:ms|run)$/g, '');
}

function usedValue({ name, in: place, schema }: Parameter, { url = '', headers }: IncomingMessage): unknown {
  const given = place === 'query' ? parseRequestTarget(url).parameters.get(name) : headers[name.toLowerCase()];
  return given ?? schema?.default ?? (schema?.type === 'boolean' ? false : '');
}

function isSame(a: unknown, b: unknown): boolean {
  const [first, second] = [String(a), String(b)];
  if (first === second || parseDuration(first) === parseDuration(second)) return true;
  return first !== '' && second !== '' && Number(first) === Number(second);
}
