/** `POST` and `GET /v1/cluster/repair`: this node compares its copies with the other owners now, instead of on its schedule. */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { readParameters } from '../request/parameters.ts';

export interface RepairRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'repairs'>;
}

const count = z.number().int().nonnegative();

export const repairSchema = z
  .object({
    generation: count.meta({
      description: 'The generation of this node. If it changes, the node has restarted and forgotten the repair.',
    }),
    comparisons: count.meta({
      description: 'The number of comparisons: one for each range of this node and each other owner of that range.',
    }),
    left: count.meta({
      description: 'Requested comparisons that have not succeeded yet. 0 means that the repair is complete.',
    }),
    waitingFor: z.array(z.object({ name: z.string(), left: count })).meta({
      description: 'Nodes that do not answer, and how many of the comparisons that are left need them.',
    }),
    repaired: count.meta({
      description: 'Records that the comparisons of this node have copied since this node started.',
    }),
  })
  .meta({ description: 'The progress of the requested repair on this node.' });

const keyspaceParameter = {
  name: 'keyspace',
  in: 'query',
  schema: { type: 'string' },
  description: 'Only the ranges of this keyspace.',
} as const;

const keyspaceIn = (incoming: IncomingMessage): string | undefined =>
  readParameters(incoming, ['keyspace']).parameters.get('keyspace');

export function addRepairRoutes(app: Hono<{ Bindings: HttpBindings }>, { member }: RepairRoutesDependencies): void {
  app.post(
    '/v1/cluster/repair',
    describeRoute({
      summary: 'Compare the replicas of this node with the other owners now',
      description: 'To repair the whole cluster, send this request to every node.',
      operationId: 'beginRepair',
      tags: ['cluster'],
      parameters: [keyspaceParameter],
      responses: { 202: jsonAnswer('The repair has begun.', repairSchema), ...problemResponses([400, 404, 503]) },
    }),
    (context) => context.json(member().repairs.request(keyspaceIn(context.env.incoming)), 202),
  );

  app.get(
    '/v1/cluster/repair',
    describeRoute({
      summary: 'Get the progress of the repair on this node',
      operationId: 'getRepair',
      tags: ['cluster'],
      parameters: [keyspaceParameter],
      responses: { 200: jsonAnswer('Its progress.', repairSchema), ...problemResponses([400, 404, 503]) },
    }),
    (context) => context.json(member().repairs.progress(keyspaceIn(context.env.incoming))),
  );
}
