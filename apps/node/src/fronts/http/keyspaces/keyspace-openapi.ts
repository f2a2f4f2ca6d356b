/** The OpenAPI description of the keyspace routes, and the schemas of their bodies. */
import { consistencyLevels } from '@kv/quorum';
import type { DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import { keyspaceSchema } from '../cluster/status-schema.ts';
import { bodyOf, jsonAnswer, type Parameters, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';

const settings = {
  sloppy: z
    .boolean()
    .optional()
    .meta({
      description:
        'If true, fallbacks count towards the quorum for owners that are down. Default: true, but false, and never true, in strong keyspaces ' +
        'and those with siblings.',
    }),
  readLevel: z.enum(consistencyLevels).optional(),
  writeLevel: z.enum(consistencyLevels).optional(),
  compressed: z.boolean().optional(),
};
const replicas = z.union([z.number().int(), z.record(z.string(), z.number().int())]).optional();
const orByCentre = 'Or the number in each data centre: `{ "berlin": 3, "paris": 2 }`.';
const ttlMs = z
  .number()
  .int()
  .min(1)
  .max(2 ** 48 - 1)
  .meta({ description: 'Default time to live of values, in milliseconds.' });
const changesKeptMs = z
  .number()
  .int()
  .min(1000)
  .max(2 ** 48 - 1)
  .meta({ description: 'How long changes are kept for watchers of prefixes, in milliseconds.' });

export const creationSchema = z.strictObject({
  replicas: replicas.meta({
    description: `N, 1 to 7. Default: 3, or as many as there are nodes. ${orByCentre}`,
  }),
  mode: z.enum(['eventual', 'strong']).optional(),
  conflict: z.enum(['last-write-wins', 'siblings']).optional(),
  ...settings,
  ttlMs: ttlMs.optional(),
  changesKeptMs: changesKeptMs.optional(),
});

export const changesSchema = z.strictObject({
  replicas: replicas.meta({
    description: `N, 1 to 7. Replicas are added or removed while the keyspace is used. ${orByCentre}`,
  }),
  spread: z
    .boolean()
    .optional()
    .meta({ description: 'true divides a plain number of replicas among the data centres.' }),
  mode: z.enum(['eventual', 'strong']).optional().meta({ description: 'The mode cannot be changed later.' }),
  conflict: z
    .enum(['last-write-wins', 'siblings'])
    .optional()
    .meta({ description: 'The conflict rule cannot be changed later.' }),
  ...settings,
  ttlMs: ttlMs.nullable().optional().meta({ description: 'null: for ever.' }),
  changesKeptMs: changesKeptMs.nullable().optional().meta({ description: 'null: keep no changes.' }),
});

const keyspaceParameter: Parameters = [
  { name: 'keyspace', in: 'path', required: true, schema: { type: 'string' }, description: 'Name of the keyspace.' },
];
const changeParameters: Parameters = [
  ...keyspaceParameter,
  timeoutParameter,
  {
    name: 'idempotency-key',
    in: 'header',
    schema: { type: 'string', format: 'uuid' },
    description:
      'A UUID of version 7, also in quotes, the same for every attempt, so that the change is made only once. A retry of a change older than the last 16 ' +
      'changes is refused as OPERATION_FORGOTTEN, with the outcome `unknown`: it may have been made.',
  },
];

const keyspacesSchema = z.object({ epoch: z.number().int().nonnegative(), keyspaces: z.array(keyspaceSchema) });

const behindHeader = {
  'KV-Behind': {
    schema: { type: 'string' },
    description: 'Names of the nodes that may not have the change yet: a list in JSON.',
  },
} as const;
const notEverywhere =
  'The change is final, but some nodes that are not believed down did not confirm it in time. ' +
  'Until they learn of the change, they use the old settings. A retry with the same idempotency key waits for them again.';

export const describeKeyspaces: DescribeRouteOptions = {
  summary: 'All keyspaces',
  operationId: 'listKeyspaces',
  tags: ['keyspaces'],
  responses: {
    200: jsonAnswer('The keyspaces, as of the epoch that this node knows.', keyspacesSchema),
    ...problemResponses([400, 503]),
  },
};

export const describeKeyspace: DescribeRouteOptions = {
  summary: 'One keyspace',
  operationId: 'getKeyspace',
  tags: ['keyspaces'],
  parameters: keyspaceParameter,
  responses: {
    200: jsonAnswer('The keyspace, as this node knows it.', keyspaceSchema),
    ...problemResponses([400, 404, 503]),
  },
};

export const describeCreate: DescribeRouteOptions = {
  summary: 'Create a keyspace',
  description: 'The mode and the conflict rule cannot be changed later. Omitted settings get their defaults.',
  operationId: 'createKeyspace',
  tags: ['keyspaces'],
  parameters: changeParameters,
  requestBody: bodyOf(creationSchema),
  responses: {
    201: jsonAnswer('Every node that is not believed down knows the keyspace.', keyspaceSchema),
    202: { ...jsonAnswer(notEverywhere, keyspaceSchema), headers: behindHeader },
    ...problemResponses([400, 409, 412, 413, 503, 504]),
  },
};

export const describeAlter: DescribeRouteOptions = {
  summary: 'Change the settings of a keyspace',
  operationId: 'alterKeyspace',
  tags: ['keyspaces'],
  parameters: changeParameters,
  requestBody: bodyOf(changesSchema),
  responses: {
    200: jsonAnswer('The changed keyspace. Every node that is not believed down knows the change.', keyspaceSchema),
    202: { ...jsonAnswer(notEverywhere, keyspaceSchema), headers: behindHeader },
    ...problemResponses([400, 404, 409, 412, 413, 503, 504]),
  },
};

export const describeDrop: DescribeRouteOptions = {
  summary: 'Drop a keyspace and erase all its data',
  operationId: 'dropKeyspace',
  tags: ['keyspaces'],
  parameters: [
    ...changeParameters,
    {
      name: 'confirm',
      in: 'query',
      required: true,
      schema: { type: 'string' },
      description: 'The name of the keyspace again, as a confirmation.',
    },
  ],
  responses: {
    204: { description: 'The keyspace is dropped on every node that is not believed down.' },
    202: {
      description: `${notEverywhere} Writes that they acknowledge in the meantime are erased with the keyspace.`,
      headers: behindHeader,
    },
    ...problemResponses([400, 404, 409, 412, 503, 504]),
  },
};
