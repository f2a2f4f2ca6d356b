/** The OpenAPI description of atomic changes and reads. */
import { maxAtomicKeys } from '@kv/wire/internal';
import type { DescribeRouteOptions } from 'hono-openapi';
import {
  bodyOf,
  type Parameters,
  problemResponses,
  type Responses,
  timeoutParameter,
} from '../openapi/openapi-parts.ts';
import { keyProperties, valueProperties } from '../scans/scan-openapi.ts';
import { atomicChangeSchema, atomicReadSchema } from './atomic-schema.ts';

const text = { type: 'string' } as const;

const parameters: Parameters = [
  { name: 'keyspace', in: 'path', required: true, schema: text, description: 'Name of a strong keyspace.' },
  timeoutParameter,
];

function answer(description: string, properties: object): Responses {
  const schema = { type: 'object', required: Object.keys(properties), properties } as object;
  return { 200: { description, content: { 'application/json': { schema } } } };
}

export const describeAtomicChange: DescribeRouteOptions = {
  summary: 'Change several keys atomically',
  description:
    `Checks and writes of up to ${maxAtomicKeys} keys, in a body of at most 1 MiB. A key can have one check and one write. ` +
    'If a check fails, nothing is changed, and the problem `CONDITION_FAILED` lists the `keys`.',
  operationId: 'atomicChange',
  tags: ['keys'],
  parameters: [
    ...parameters,
    {
      name: 'Idempotency-Key',
      in: 'header',
      schema: text,
      description:
        'A new UUID of version 7. Requests with the same UUID and the same operations make the change only once. Different operations count as a new change.',
    },
  ],
  requestBody: { required: true, ...bodyOf(atomicChangeSchema) },
  responses: {
    ...answer('The change was made.', {
      outcome: { ...text, enum: ['applied'] },
      version: { ...text, description: 'The version of every value that was written.' },
    }),
    ...problemResponses([400, 404, 405, 409, 412, 413, 500, 503, 504, 507]),
  },
};

export const describeAtomicRead: DescribeRouteOptions = {
  summary: 'Read several keys as of one moment',
  description: `Up to ${maxAtomicKeys} keys, whose values have at most 3 MiB together.`,
  operationId: 'atomicRead',
  tags: ['keys'],
  parameters,
  requestBody: { required: true, ...bodyOf(atomicReadSchema) },
  responses: {
    ...answer('The keys, in the order of the request.', {
      items: {
        type: 'array',
        items: {
          type: 'object',
          required: ['key', 'version'],
          properties: {
            ...keyProperties,
            ...valueProperties,
            version: {
              type: ['string', 'null'],
              description: 'The version to pass to a check. `null` if the key has no value.',
            },
          },
        },
      },
    }),
    ...problemResponses([400, 404, 405, 409, 413, 500, 503, 504]),
  },
};
