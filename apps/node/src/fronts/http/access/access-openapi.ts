/** The API description of the token routes, and the schemas of their bodies. */
import type { DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import { clientNamePattern } from '../../../security/certificate-holder.ts';
import { bodyOf, jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';

const duration = z.string().max(20);

const grantSchema = z.strictObject({
  verbs: z
    .array(z.enum(['get', 'put', 'delete', 'scan']))
    .min(1)
    .max(4),
  keyspace: z
    .string()
    .regex(/^[a-z0-9][a-z0-9._-]{0,63}$/)
    .optional()
    .meta({ description: 'The name of the keyspace. Default: every keyspace.' }),
  prefix: z.string().optional().meta({ description: 'The prefix of the keys. Default: every key.' }),
  encoding: z.literal('base64url').optional().meta({ description: 'The encoding of a prefix that is not UTF-8.' }),
});

const rights = {
  name: z.string().regex(clientNamePattern, 'must have 1 to 64 letters, digits, dots, - and _'),
  admin: z.boolean().default(false).meta({ description: 'May do everything.' }),
  metrics: z.boolean().default(false).meta({ description: 'May read the status and the metrics.' }),
  allow: z.array(grantSchema).max(32).default([]),
};

export const creationSchema = z.strictObject({
  ...rights,
  ttl: duration
    .optional()
    .meta({ description: 'How long the token is valid, such as 90d. Default: until it is revoked.' }),
});

export const rotationSchema = z.strictObject({
  overlap: duration.default('1h').meta({ description: 'How long the old token stays valid.' }),
});

const tokenSchema = z.object({
  id: z.string().meta({ description: 'The public part of the token, which identifies the token in the log.' }),
  ...rights,
  created: z.iso.datetime(),
  expires: z.iso.datetime().optional(),
});
const newTokenSchema = tokenSchema.extend({ token: z.string().meta({ description: 'Shown only in this answer.' }) });

const callerSchema = tokenSchema.partial({ id: true, name: true, created: true }).extend({
  kind: z.enum(['token', 'certificate', 'anyone']).meta({ description: '`anyone`: the node has no certificate.' }),
});

export type CallerView = z.output<typeof callerSchema>;

const idParameter = { name: 'id', in: 'path', required: true, schema: { type: 'string' } } as const;

export const describeList: DescribeRouteOptions = {
  summary: 'List the valid tokens',
  operationId: 'listTokens',
  tags: ['access'],
  responses: { 200: jsonAnswer('The tokens and their permissions.', z.object({ tokens: z.array(tokenSchema) })) },
};

export const describeWhoami: DescribeRouteOptions = {
  summary: 'Get the permissions of the caller',
  operationId: 'whoami',
  tags: ['access'],
  responses: { 200: jsonAnswer('The caller and its permissions.', callerSchema), ...problemResponses([400]) },
};

export const describeCreate: DescribeRouteOptions = {
  summary: 'Create a token',
  operationId: 'createToken',
  tags: ['access'],
  parameters: [timeoutParameter],
  requestBody: bodyOf(creationSchema),
  responses: { 201: jsonAnswer('The new token.', newTokenSchema), ...problemResponses([400, 409, 413, 503, 504]) },
};

export const describeRotate: DescribeRouteOptions = {
  summary: 'Replace a token',
  description: 'Creates a token with the same permissions. The old token stays valid for the time of `overlap`.',
  operationId: 'rotateToken',
  tags: ['access'],
  parameters: [idParameter, timeoutParameter],
  requestBody: bodyOf(rotationSchema),
  responses: { 201: jsonAnswer('The new token.', newTokenSchema), ...problemResponses([400, 404, 409, 413, 503, 504]) },
};

export const describeRevoke: DescribeRouteOptions = {
  summary: 'Revoke a token',
  operationId: 'revokeToken',
  tags: ['access'],
  parameters: [idParameter, timeoutParameter],
  responses: {
    204: { description: 'No node accepts the token any more.' },
    202: {
      description: 'The token is revoked, but the nodes in `KV-Behind` accept it until they learn of the revocation.',
    },
    ...problemResponses([400, 404, 503, 504]),
  },
};
