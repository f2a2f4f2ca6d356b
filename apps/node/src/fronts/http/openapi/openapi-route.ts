/** `GET /openapi.json`: the description of the API, generated from the registered routes. */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute, generateSpecs, loadVendor } from 'hono-openapi';
import { z } from 'zod';
import { problemTypes } from '../../../base/problem-details.ts';
import { openPaths } from '../request/authentication.ts';
import { problemResponses } from './openapi-parts.ts';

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
      description: '`primary` is an owner of the key. A `fallback` keeps the write as a hint for an unavailable owner.',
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
      description:
        '`strict`: the owners of the key alone formed the quorum. `sloppy`: fallbacks counted towards the quorum.',
    },
    epoch: count,
    needed: count,
    got: {
      ...count,
      description:
        'Distinct servers that counted towards the quorum. If the request was refused before it was sent: the servers that were up.',
    },
    replicas: { type: 'array', items: replicaSchema },
    repairs: {
      type: 'object',
      required: ['sent', 'acknowledged', 'needed', 'held'],
      properties: {
        sent: count,
        acknowledged: count,
        needed: { ...count, description: 'Owners that had to hold the returned version before the read was answered.' },
        held: {
          ...count,
          description:
            'Owners known to hold the returned version. If fewer than `needed`, a later read may return an older version.',
        },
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
  let document: Promise<object> | undefined;
  app.get(
    '/openapi.json',
    describeRoute({
      summary: 'This description',
      tags: ['cluster'],
      responses: {
        200: { description: 'OpenAPI 3.1.', content: { 'application/json': { schema: { type: 'object' } } } },
      },
    }),
    async (context) => context.json(await (document ??= describeApi(app))),
  );
}

async function describeApi(app: Hono<{ Bindings: HttpBindings }>): Promise<object> {
  const description = 'A node with a certificate needs a token, unless the client shows a certificate of the cluster.';
  const document = await generateSpecs(app, {
    excludeStaticFile: false,
    documentation: {
      info: { title: 'kv', version: '1', description: 'The HTTP API of a node. Any node answers for any key.' },
      // The empty requirement makes the token optional.
      security: [{ token: [] }, {}],
      components: {
        schemas: { Problem: mutable(problemSchema), Receipt: mutable(receiptSchema) },
        securitySchemes: { token: { type: 'http', scheme: 'bearer', description } },
      },
    },
  });
  const refusals = problemResponses([401, 403, 429]);
  for (const [path, operations] of Object.entries(document.paths)) {
    for (const operation of Object.values(operations ?? {}) as { responses: object; security?: [] }[]) {
      if (openPaths.has(path)) operation.security = [];
      else operation.responses = { ...operation.responses, ...refusals };
    }
  }
  return document;
}

/** The library's types do not accept readonly arrays. */
function mutable(schema: object): object {
  return structuredClone(schema);
}
