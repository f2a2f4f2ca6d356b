/** The OpenAPI description of batches. */
import type { DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import { notIdempotent } from '../keys/key-openapi.ts';
import { problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { keyProperties, valueProperties } from '../scans/scan-openapi.ts';
import { batchSchema, maxOperations } from './batch-schema.ts';

const text = { type: 'string' } as const;

export const describeBatch: DescribeRouteOptions = {
  summary: 'Run many independent operations',
  description:
    `Up to ${maxOperations} gets, puts and deletes, in a body of at most 1 MiB. No transaction: each has its own outcome, ` +
    'some may be done and others not. The operations of one key run in order. Gets whose values come to more than ' +
    `1 MiB together are refused with \`ANSWER_TOO_LARGE\`, and so are later writes of their keys. ${notIdempotent}`,
  operationId: 'batch',
  tags: ['keys'],
  parameters: [
    { name: 'keyspace', in: 'path', required: true, schema: text, description: 'Name of the keyspace.' },
    {
      ...timeoutParameter,
      description:
        'The time for the whole batch, 1 ms to 60 s: a whole number of `ms` (also without a unit), `s` or `m`. ' +
        'Operations that have not begun by then end as `DEADLINE_PASSED` (504), outcome `rejected`. Default: `5s`.',
    },
  ],
  requestBody: {
    required: true,
    content: { 'application/json': { schema: z.toJSONSchema(batchSchema, { io: 'input' }) as object } },
  },
  responses: {
    200: {
      description: 'The outcomes, in the order of the operations.',
      content: {
        'application/json': {
          schema: {
            type: 'object',
            required: ['results'],
            properties: {
              results: {
                type: 'array',
                items: {
                  type: 'object',
                  required: ['type', 'key', 'status'],
                  properties: {
                    type: { ...text, enum: ['get', 'put', 'delete'] },
                    ...keyProperties,
                    status: {
                      type: 'integer',
                      description: 'The status that the operation would have as a single request.',
                    },
                    outcome: text,
                    version: text,
                    winner: { ...text, description: 'The version that won, if the write was superseded.' },
                    siblings: { type: 'integer', description: 'The number of siblings after the write.' },
                    context: {
                      ...text,
                      description: 'Pass this context in a write to replace the values that were read.',
                    },
                    ...valueProperties,
                    receipt: { type: 'object' },
                    problem: { $ref: '#/components/schemas/Problem' },
                  },
                },
              },
            },
          },
        },
      },
    },
    ...problemResponses([400, 404, 405, 413, 500, 503]),
  },
};
