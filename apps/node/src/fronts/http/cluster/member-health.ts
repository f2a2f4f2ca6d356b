/** A member's health in the HTTP API: its schema, and the rule of `/readyz?healthy`. */
import type { NodeStatus } from '@kv/cluster-node';
import { z } from 'zod';
import { isCutOff } from '../../../base/cut-off.ts';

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
    description: 'It lacks CPU time, so requests wait or are refused. Send fewer, or add cores or servers.',
  }),
  disk: z.object({ free: z.number(), total: z.number() }).optional().meta({ description: 'Bytes of its disk.' }),
});

/**
 * Returns why a load balancer should prefer other nodes, or undefined. A full or damaged node still serves most requests, so it
 * stands aside only while most members are healthy. Otherwise full disks would leave no node through which to delete keys.
 */
export function whyAvoid(status: Pick<NodeStatus, 'health' | 'members'>): string | undefined {
  const { health, members } = status;
  const healthy = members.filter((member) => member.state === 'alive' && member.health?.reason === undefined);
  return isCutOff(status) || 2 * healthy.length > members.length ? health?.reason : undefined;
}
