/** `GET /v1/cluster/autoscaler`: how many members the cluster wants, and why. */
import type { HttpBindings } from '@hono/node-server';
import type { NodeStatus } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { Problem } from '../../../base/problem-details.ts';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { readParameters } from '../request/parameters.ts';

const count = z.number().int().nonnegative();

export const scalingSchema = z
  .object({
    members: count.meta({ description: 'How many there are, without those that leave.' }),
    wanted: count.meta({
      description: 'How many there are to be. Start or stop servers until there are this many.',
    }),
    decidedBy: z
      .string()
      .optional()
      .meta({ description: 'Name of the member that decides; absent: none that could is up.' }),
    decision: z
      .object({
        acts: z
          .boolean()
          .meta({ description: 'True if `wanted` follows it. If not, the nodes lack the option `--autoscale`.' }),
        members: count.meta({ description: 'How many there should be.' }),
        rule: z.string(),
        because: z.string(),
      })
      .optional()
      .meta({ description: 'The latest one; absent: the answering node has not heard of any.' }),
  })
  .meta({ description: 'How many members the cluster wants.' });

export function addScalingRoute(
  app: Hono<{ Bindings: HttpBindings }>,
  { status }: { readonly status: () => NodeStatus | undefined },
): void {
  app.get(
    '/v1/cluster/autoscaler',
    describeRoute({
      summary: 'How many members the cluster wants, and why',
      operationId: 'getAutoscaler',
      tags: ['cluster'],
      responses: { 200: jsonAnswer('The decision.', scalingSchema), ...problemResponses([400, 503]) },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      const current = status();
      if (current === undefined) throw new Problem('NOT_READY', 'this node is starting');
      return context.json(current.scaling);
    },
  );
}
