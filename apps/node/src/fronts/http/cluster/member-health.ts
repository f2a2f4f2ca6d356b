/** The schema of a member's health in the HTTP API. */
import { z } from 'zod';

export const healthSchema = z.object({
  problems: z
    .array(z.enum(['cannot-sync', 'cannot-read', 'no-room', 'no-majority', 'damaged']))
    .readonly()
    .meta({
      description: 'Empty if it is healthy. With `cannot-sync` or `cannot-read` it has stepped back, and is `down`.',
    }),
  reason: z.string().optional().meta({ description: 'The problems in words.' }),
  slow: z.literal(true).optional().meta({ description: 'Its disk answers slowly, so requests prefer other nodes.' }),
  overloaded: z.literal(true).optional().meta({
    description: 'It lacks CPU time, so requests wait or are refused. Send fewer, or add nodes or servers.',
  }),
  hotKey: z.literal(true).optional().meta({
    description: 'It is overloaded, and one key or hash tag gets at least a quarter of its requests.',
  }),
  disk: z.object({ free: z.number(), total: z.number() }).optional().meta({ description: 'Bytes of its disk.' }),
  cores: z
    .number()
    .optional()
    .meta({ description: 'The cores of its server, within its quota. Absent in Kubernetes.' }),
});
