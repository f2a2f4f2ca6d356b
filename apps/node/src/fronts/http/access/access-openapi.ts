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
    .meta({ description: 'Its name. Default: every keyspace.' }),
  prefix: z.string().optional().meta({ description: 'The prefix of the keys. Default: every key.' }),
  encoding: z.literal('base64url').optional().meta({ description: 'The encoding of a prefix that is not UTF-8.' }),
});

const rights = {
  name: z.string().regex(clientNamePattern, 'has 1 to 64 letters, digits, dots, - and _'),
  admin: z.boolean().default(false).meta({ description: 'May do everything.' }),
  metrics: z.boolean().default(false).meta({ description: 'May read the status and the metrics.' }),
  allow: z.array(grantSchema).max(32).default([]),
};

export const creationSchema = z.strictObject({
  ...rights,
  ttl: duration.optional().meta({ description: 'How long it is valid, such as 90d. Default: until it is revoked.' }),
});

export const rotationSchema = z.strictObject({
  overlap: duration.default('1h').meta({ description: 'How long the token before is still valid.' }),
});

const tokenSchema = z.object({
  id: z.string().meta({ description: 'Part of the token, and what the log calls it.' }),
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
  summary: 'The tokens that are valid',
  operationId: 'listTokens',
  tags: ['access'],
  responses: { 200: jsonAnswer('The tokens and their permissions.', z.object({ tokens: z.array(tokenSchema) })) },
};

export const describeWhoami: DescribeRouteOptions = {
  summary: 'What the caller may do',
  operationId: 'whoami',
  tags: ['access'],
  responses: { 200: jsonAnswer('The caller and its permissions.', callerSchema), ...problemResponses([400]) },
};

export const describeCreate: DescribeRouteOptions = {
  summary: 'Make a token',
  operationId: 'createToken',
  tags: ['access'],
  parameters: [timeoutParameter],
  requestBody: bodyOf(creationSchema),
  responses: { 201: jsonAnswer('It is valid.', newTokenSchema), ...problemResponses([400, 409, 413, 503, 504]) },
};

export const describeRotate: DescribeRouteOptions = {
  summary: 'Replace a token',
  description: 'Another one gets the same permissions. The one before is still valid for a while.',
  operationId: 'rotateToken',
  tags: ['access'],
  parameters: [idParameter, timeoutParameter],
  requestBody: bodyOf(rotationSchema),
  responses: { 201: jsonAnswer('It is valid.', newTokenSchema), ...problemResponses([400, 404, 409, 413, 503, 504]) },
};

export const describeRevoke: DescribeRouteOptions = {
  summary: 'Revoke a token',
  operationId: 'revokeToken',
  tags: ['access'],
  parameters: [idParameter, timeoutParameter],
  responses: {
    204: { description: 'No node takes it any more.' },
    202: { description: 'It is revoked. The nodes that `KV-Behind` names take it until they hear of that.' },
    ...problemResponses([400, 404, 503, 504]),
  },
};
