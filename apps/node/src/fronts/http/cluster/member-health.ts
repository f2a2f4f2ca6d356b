/** The schema of a member's health in the HTTP API. */
import { z } from 'zod';

export const healthSchema = z.object({
  problems: z
    .array(z.enum(['cannot-sync', 'cannot-read', 'no-room', 'no-majority', 'damaged']))
    .readonly()
    .meta({
      description:
        'Empty if the node is healthy. With `cannot-sync` or `cannot-read` the node stops serving, and is `down`.',
    }),
  reason: z.string().optional().meta({ description: 'The problems in words.' }),
  slow: z
    .literal(true)
    .optional()
    .meta({ description: "The node's disk answers slowly, so requests prefer other nodes." }),
  overloaded: z.literal(true).optional().meta({
    description:
      'The node lacks CPU time, so requests wait or are refused. Send fewer requests, or add nodes or servers.',
  }),
  hotKey: z.literal(true).optional().meta({
    description: 'The node is overloaded, and one key or hash tag gets at least a quarter of its requests.',
  }),
  disk: z
    .object({ free: z.number(), total: z.number() })
    .optional()
    .meta({ description: "The free and total bytes of the node's disk." }),
  cores: z
    .number()
    .optional()
    .meta({ description: "The cores of the node's server, within its quota. Absent in Kubernetes." }),
});
