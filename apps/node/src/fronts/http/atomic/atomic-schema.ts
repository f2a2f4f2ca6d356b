/** The bodies of an atomic change and of an atomic read. */
import { maxAtomicKeys } from '@kv/wire/internal';
import { z } from 'zod';
import { keyMembers, ttlMember, valueMembers } from '../batches/batch-schema.ts';

const operation = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('check'),
    ...keyMembers,
    version: z.string().nullable().meta({
      description:
        'The version that the key must have, without the quotes of an `ETag`. `null`: it must have no value.',
    }),
  }),
  z.strictObject({ type: z.literal('put'), ...keyMembers, ...valueMembers }),
  z.strictObject({ type: z.literal('delete'), ...keyMembers }),
  z.strictObject({
    type: z.literal('increment'),
    ...keyMembers,
    by: z
      .number()
      .default(1)
      .meta({ description: 'Added to the number of the key. A key without a value counts as 0.' }),
    ttl: ttlMember.meta({ description: 'As in a put, but used only if the key has no value yet.' }),
    min: z.number().optional().meta({ description: 'The lowest sum that is allowed.' }),
    max: z.number().optional().meta({ description: 'The highest sum that is allowed.' }),
  }),
]);

/** Allows two operations per key, because each key can have a check and a write. */
export const atomicChangeSchema = z.strictObject({
  operations: z
    .array(operation)
    .min(1)
    .max(2 * maxAtomicKeys),
});

export const atomicReadSchema = z.strictObject({ keys: z.array(z.strictObject(keyMembers)).min(1).max(maxAtomicKeys) });

export type AtomicOperation = z.output<typeof operation>;
