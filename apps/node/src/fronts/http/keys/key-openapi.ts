/** The OpenAPI description of the routes for single keys. */
import { consistencyLevels } from '@kv/quorum';
import type { DescribeRouteOptions } from 'hono-openapi';
import {
  type Parameters,
  problemResponses,
  type Responses,
  timeoutParameter,
  writtenAtDescription,
} from '../openapi/openapi-parts.ts';

const text = { type: 'string' } as const;

const keyParameters: Parameters = [
  { name: 'keyspace', in: 'path', required: true, schema: text, description: 'Name of the keyspace.' },
  {
    name: 'key',
    in: 'path',
    required: true,
    schema: text,
    description: 'One percent-encoded UTF-8 segment of 1 to 4096 bytes once decoded; see `encoding` for other keys.',
  },
  {
    name: 'encoding',
    in: 'query',
    schema: { type: 'string', enum: ['base64url'] },
    description:
      'The key in the path is base64url. Use this for binary keys, and for `.` and `..`, which clients remove.',
  },
  {
    name: 'level',
    in: 'query',
    schema: { type: 'string', enum: [...consistencyLevels] },
    description: 'The consistency level: a name for the number of replicas that must answer. Not in strong keyspaces.',
  },
  {
    name: 'sloppy',
    in: 'query',
    schema: { type: 'boolean' },
    description:
      'If true, fallbacks count towards the quorum for owners that are down. Default: as the keyspace says. Not `true` in ' +
      'strong keyspaces and those with siblings.',
  },
  timeoutParameter,
];

const ttlParameter: Parameters[number] = {
  name: 'ttl',
  in: 'query',
  schema: { type: 'string', pattern: '^(0{1,15}|[0-9]{1,15}(ms|s|m|h|d))$' },
  description:
    'How long the value lives, from its write on: a whole number with the unit `ms`, `s`, `m`, `h` or `d`; ' +
    "`0` for ever. Default: the keyspace's.",
};

const deadlineDescription = 'When the time to live ends (RFC 3339, UTC); absent where the value lives for ever.';

const outcomeHeaders = {
  'KV-Outcome': { description: 'The outcome, in one word.', schema: text },
  'KV-Receipt': {
    description: 'The answer and the latency of each replica.',
    content: { 'application/json': { schema: { $ref: '#/components/schemas/Receipt' } } },
  },
};

const versionHeaders = {
  ...outcomeHeaders,
  ETag: { description: 'The version that the key has now.', schema: text },
};

const conditionParameters: Parameters = [
  {
    name: 'If-Match',
    in: 'header',
    schema: text,
    description:
      'In a strong keyspace: the write is made if the key has a value with one of these `ETag`s, or any if `*`.',
  },
  {
    name: 'If-None-Match',
    in: 'header',
    schema: text,
    description:
      'In a strong keyspace: the write is made if the key has no value (`*`), or none with one of these `ETag`s.',
  },
];

const contextDescription =
  'In a keyspace with siblings: identifies the writes that the client has seen. A write of this key that sends this context back ' +
  'replaces their values.';
const contextHeaders = { 'KV-Context': { description: contextDescription, schema: text } };

const contextParameter: Parameters[number] = {
  name: 'KV-Context',
  in: 'header',
  schema: text,
  description:
    'In a keyspace with siblings: the `KV-Context` that a read of this key returned. The write replaces the values ' +
    'of that read, and keeps all others. Without this header it replaces nothing.',
};

const writeParameters: Parameters = [
  ...conditionParameters,
  quorumParameter('w', 'Replicas that must be durable'),
  contextParameter,
];

const writeResponses: Responses = {
  204: {
    description:
      'Durable on W distinct servers. `KV-Outcome` is `applied`, or `superseded` by a newer version. In a strong ' +
      'keyspace: `applied`, by a majority of the owners of the key, and every later read returns it or something newer.',
    headers: {
      ...outcomeHeaders,
      ETag: {
        description: 'The version of this write. It is missing if a newer version has won.',
        schema: text,
      },
      'KV-Version': { description: 'The version of this write.', schema: text },
      'KV-Winner': { description: 'The version that won, if the write was superseded.', schema: text },
      'KV-Deadline': { description: deadlineDescription, schema: text },
      'KV-Siblings': {
        description: 'In a keyspace with siblings: how many the key has now. With more than one there is no `ETag`.',
        schema: { type: 'integer', minimum: 0 },
      },
    },
  },
  ...problemResponses([400, 404, 405, 409, 412, 500, 503, 504, 507]),
};

/** The header is not listed as a parameter, because every value of it is refused. */
export const notIdempotent =
  'The header `Idempotency-Key` is refused as `NOT_SUPPORTED`: each request is another write. Only a write with ' +
  '`If-Match` in a strong keyspace, or one of the SDK, can be retried and is still made at most once.';

const siblingsSchema = {
  type: 'object' as const,
  required: ['siblings', 'context'],
  properties: {
    siblings: {
      type: 'array' as const,
      minItems: 2,
      items: {
        type: 'object' as const,
        required: ['version', 'contentType', 'value'],
        properties: {
          version: text,
          writtenAt: { type: 'integer' as const, description: writtenAtDescription },
          contentType: text,
          deadline: { ...text, format: 'date-time', description: deadlineDescription },
          value: { type: 'string' as const, format: 'byte' },
        },
      },
    },
    context: text,
  },
};

export const describeGet: DescribeRouteOptions = {
  summary: 'Read a value',
  description:
    'Answers with the bytes as they were written. If `Accept-Encoding` names `zstd` first, a compressed value is sent as it is stored. ' +
    '`HEAD` answers without the bytes, and with the length of the value itself.',
  operationId: 'getKey',
  tags: ['keys'],
  parameters: [
    ...keyParameters,
    quorumParameter('r', 'Replicas that must answer'),
    {
      name: 'If-None-Match',
      in: 'header',
      schema: text,
      description: '`ETag`s of values that the client has. If the value is one of them, the answer is 304.',
    },
    {
      name: 'If-Match',
      in: 'header',
      schema: text,
      description: 'If the value has none of these `ETag`s, the answer is 412.',
    },
  ],
  responses: {
    200: {
      description: 'The newest value that R replicas know of.',
      headers: {
        ...versionHeaders,
        ...contextHeaders,
        'KV-Written-At': { description: writtenAtDescription, schema: { type: 'integer' } },
        'KV-Deadline': { description: deadlineDescription, schema: text },
      },
      content: { '*/*': { schema: { type: 'string', format: 'binary' } } },
    },
    300: {
      description: 'Several siblings: values that were written concurrently, as base64.',
      headers: { ...outcomeHeaders, ...contextHeaders },
      content: { 'application/json': { schema: siblingsSchema } },
    },
    304: { description: 'The version is one that `If-None-Match` names.' },
    ...problemResponses([400, 404, 405, 412, 500, 503, 504]),
  },
};

export const describePut: DescribeRouteOptions = {
  summary: 'Write a value',
  description:
    'Stores the body as it comes, with its `Content-Type`. Absent, or `application/x-www-form-urlencoded` (which is ' +
    `curl's default), it is stored as \`application/octet-stream\`. ${notIdempotent}`,
  operationId: 'putKey',
  tags: ['keys'],
  parameters: [...keyParameters, ...writeParameters, ttlParameter],
  requestBody: { required: true, content: { '*/*': { schema: { type: 'string', format: 'binary' } } } },
  responses: { ...writeResponses, ...problemResponses([413]) },
};

export const describeDelete: DescribeRouteOptions = {
  summary: 'Delete a value',
  description: `Deleting an absent key is an ordinary write. ${notIdempotent}`,
  operationId: 'deleteKey',
  tags: ['keys'],
  parameters: [...keyParameters, ...writeParameters],
  responses: writeResponses,
};

export const describeIncrement: DescribeRouteOptions = {
  summary: 'Add to a number',
  description:
    'In a strong keyspace: adds to the number that the key has, in one step, and returns the sum. A key without a ' +
    'value counts as 0. The answer is 412 if the value is not a number, or if the sum would not be exact or within its bounds.',
  operationId: 'incrementKey',
  tags: ['keys'],
  parameters: [
    ...keyParameters.filter((parameter) => !('name' in parameter && ['level', 'sloppy'].includes(parameter.name))),
    ...conditionParameters,
    {
      name: 'by',
      in: 'query',
      schema: { type: 'number', default: 1 },
      description: 'The number to add. It may be negative.',
    },
    {
      name: 'min',
      in: 'query',
      schema: { type: 'number' },
      description: 'The lowest sum that is allowed, within ±(2^53 - 1).',
    },
    {
      name: 'max',
      in: 'query',
      schema: { type: 'number' },
      description: 'The highest sum that is allowed, within ±(2^53 - 1).',
    },
    {
      ...ttlParameter,
      description:
        'The time to live of the counter, as for a put. It applies only if this request creates the counter: an existing one keeps its deadline.',
    },
    {
      name: 'Idempotency-Key',
      in: 'header',
      schema: { ...text, format: 'uuid' },
      description:
        'A UUID of version 7. Requests with the same UUID add only once. Without it, each request adds. After many other changes ' +
        'the key has forgotten the UUID. A retry is then refused as OPERATION_FORGOTTEN, with the outcome `unknown`.',
    },
  ],
  responses: {
    200: {
      description:
        'The sum that this increment made, also if an earlier attempt made it. It is `null` if the increment is made, ' +
        'but the key does not remember its sum.',
      headers: versionHeaders,
      content: { 'application/json': { schema: { type: ['number', 'null'] } } },
    },
    ...problemResponses([400, 404, 409, 412, 500, 503, 504, 507]),
  },
};

function quorumParameter(name: 'r' | 'w', meaning: string): Parameters[number] {
  const description = `${meaning}, 1 to the number of replicas. Default: a majority. Not in strong keyspaces.`;
  return { name, in: 'query', schema: { type: 'integer', minimum: 1 }, description };
}
