/**
 * The schema of a batch. If the body does not match, no operation starts. Other faults appear in each operation's
 * outcome.
 */
import { consistencyLevels } from '@kv/quorum';
import { z } from 'zod';
import { Problem } from '../../../base/problem-details.ts';
import { readJsonBody } from '../request/body.ts';
import { eachItem, quoteValuesAt } from './json-text.ts';

export const maxOperations = 128;

export const keyMembers = {
  key: z.string().meta({ description: 'Text, or base64url if `encoding` says so.' }),
  encoding: z
    .enum(['base64url'])
    .optional()
    .meta({ description: 'The encoding of the key. Absent if the key is text.' }),
};

const target = {
  ...keyMembers,
  level: z.enum(consistencyLevels).optional().meta({ description: 'The consistency level.' }),
  sloppy: z
    .boolean()
    .optional()
    .meta({
      description:
        'If true, fallbacks count towards the quorum for owners that are down. Default: as the keyspace says. Not `true` in ' +
        'strong keyspaces and those with siblings.',
    }),
};
const context = z.string().optional().meta({
  description: 'In a keyspace with siblings: the context of a read. The write replaces the values of that read.',
});
const replicas = z.number().int().optional().meta({ description: 'How many replicas must answer, 1 to N.' });

export const ttlMember = z.string().optional();

export const valueMembers = {
  value: z.looseObject({}).meta({ description: 'Exactly one of `json`, `text` and `base64`.' }),
  contentType: z
    .string()
    .optional()
    .meta({ description: 'Default: the content type that matches the form of the value.' }),
  ttl: ttlMember.meta({
    description: 'The time to live: a whole number of `ms`, `s`, `m`, `h` or `d`; `0` for ever.',
  }),
};

const operation = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('get'), ...target, r: replicas }),
  z.strictObject({
    type: z.literal('put'),
    ...target,
    w: replicas,
    context,
    ...valueMembers,
  }),
  z.strictObject({ type: z.literal('delete'), ...target, w: replicas, context }),
]);

export const batchSchema = z.strictObject({ operations: z.array(operation).min(1).max(maxOperations) });

export type BatchOperation = z.output<typeof operation>;

/** The path of the JSON values in a body. They are stored exactly as written, so they are read as text. */
const jsonValues = ['operations', eachItem, 'value', 'json'] as const;

/** Parses a body that may have a list of `operations` with values. @throws Problem MALFORMED_BODY */
export function readOperationsBody<Schema extends z.ZodType>(bytes: Uint8Array, schema: Schema): z.output<Schema> {
  const { text } = readJsonBody(bytes);
  const parsed = schema.safeParse(JSON.parse(quoteValuesAt(jsonValues, text)));
  if (parsed.success) return parsed.data;
  const faults = parsed.error.issues.slice(0, 10).map(({ path, message }) => `${path.join('.')} ${message}`.trim());
  throw new Problem('MALFORMED_BODY', faults.join('; '));
}
