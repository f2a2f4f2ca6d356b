/** `GET /openapi.json`: the description of the API, generated from the routes that there are. */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute, loadVendor, openAPIRouteHandler } from 'hono-openapi';
import { z } from 'zod';
import { problemTypes } from '../../../base/problem-details.ts';

const text = { type: 'string' } as const;
const count = { type: 'integer', minimum: 0 } as const;

const replicaSchema = {
  type: 'object',
  required: ['name', 'id', 'role', 'answer'],
  properties: {
    name: text,
    id: text,
    role: {
      type: 'string',
      enum: ['primary', 'fallback'],
      description: '`primary` is an owner of the key. A `fallback` takes a hint for an owner.',
    },
    hintFor: { type: 'string', description: 'Name of the owner for whom a fallback keeps the write.' },
    answer: {
      type: 'string',
      enum: ['applied', 'superseded', 'held', 'absent', 'refused', 'unreachable', 'pending', 'down'],
    },
    version: { type: 'string', description: 'The version that the replica holds.' },
    latencyMs: { type: 'number', minimum: 0 },
    reason: { type: 'string', description: 'Stable code of a refusal or of a broken link.' },
  },
} as const;

/** The receipt in the `KV-Receipt` header and in problems. */
const receiptSchema = {
  type: 'object',
  description: 'The answer and the latency of each replica.',
  required: ['mode', 'epoch', 'needed', 'got', 'replicas', 'repairs'],
  properties: {
    mode: {
      type: 'string',
      enum: ['strict', 'sloppy'],
      description: '`strict`: owners of the key alone were enough. `sloppy`: fallbacks were counted.',
    },
    epoch: count,
    needed: count,
    got: { ...count, description: 'Distinct servers that counted; of what was refused before it was sent, those up.' },
    replicas: { type: 'array', items: replicaSchema },
    repairs: {
      type: 'object',
      required: ['sent', 'acknowledged', 'needed', 'held'],
      properties: {
        sent: count,
        acknowledged: count,
        needed: { ...count, description: 'Owners that had to hold what was read before it was answered.' },
        held: { ...count, description: 'Owners known to hold it; below `needed` a later read may go behind it.' },
      },
    },
  },
} as const;

const problemSchema = {
  type: 'object',
  description: 'Problem details (RFC 9457). Programs compare `code`.',
  required: ['type', 'title', 'status', 'code', 'detail'],
  properties: {
    type: { type: 'string', format: 'uri' },
    title: { type: 'string' },
    status: { type: 'integer' },
    code: { type: 'string', enum: Object.keys(problemTypes) },
    detail: { type: 'string' },
    outcome: {
      type: 'string',
      description:
        'For a write or a change of a keyspace: `rejected`, `unavailable` or `conflict` (nothing was stored), or `unknown`.',
    },
    current: { type: 'string', description: 'For a conflict: the current version of the key, if it has a value.' },
    keys: {
      type: 'array',
      items: { type: 'object' },
      description: 'For a conflict of an atomic change: the keys that failed.',
    },
    needed: { type: 'integer' },
    got: { type: 'integer' },
    version: { type: 'string' },
    receipt: { $ref: '#/components/schemas/Receipt' },
  },
} as const;

export function addOpenApiRoute(app: Hono<{ Bindings: HttpBindings }>): void {
  // The library would import zod itself, which fails under Yarn's Plug'n'Play because it does not declare it.
  loadVendor('zod', { toJSONSchema: (schema, options) => z.toJSONSchema(schema as z.ZodType, options) as object });
  app.get(
    '/openapi.json',
    describeRoute({
      summary: 'This description',
      tags: ['cluster'],
      responses: {
        200: { description: 'OpenAPI 3.1.', content: { 'application/json': { schema: { type: 'object' } } } },
      },
    }),
    openAPIRouteHandler(app, {
      excludeStaticFile: false,
      documentation: {
        info: { title: 'kv', version: '1', description: 'The HTTP API of a node. Any node answers for any key.' },
        components: { schemas: { Problem: mutable(problemSchema), Receipt: mutable(receiptSchema) } },
      },
    }),
  );
}

/** The library's types do not accept readonly arrays. */
function mutable(schema: object): object {
  return structuredClone(schema);
}
