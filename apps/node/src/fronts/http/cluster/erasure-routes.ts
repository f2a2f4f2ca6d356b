/** `POST` and `GET /v1/cluster/erasure`: starts an erasure of deleted values ahead of schedule, and reports its progress. */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { readParameters } from '../request/parameters.ts';

export interface ErasureRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'erasure'>;
}

const count = z.number().int().nonnegative();
const waits = z.array(z.object({ member: z.string(), reason: z.string(), message: z.string() })).readonly();

export const erasureSchema = z
  .object({
    erasedUpToMs: count.optional().meta({
      description:
        'Values that were deleted, replaced or dropped, or that expired, before this time are in no file of any node. In milliseconds since 1970; absent if no such time is known.',
    }),
    indexKeys: z
      .object({
        erasedUpToMs: count
          .optional()
          .meta({ description: 'Index keys that were deleted before this time are in no file.' }),
        left: z.object({ oldestMs: count, newestMs: count, purgedByMs: count }).optional().meta({
          description:
            'When the oldest and the newest index key that the last pass has left were deleted. A pass after `purgedByMs` is expected to erase them. Absent if it has left none.',
        }),
      })
      .optional()
      .meta({
        description: 'The deleted keys of the indexes of collections. Absent until a pass has looked for them.',
      }),
    completedId: count.meta({ description: 'The id of the last completed pass, or 0.' }),
    bytesWritten: count.optional().meta({ description: 'The bytes that all nodes wrote in that pass.' }),
    withinMs: count
      .optional()
      .meta({ description: 'The `--erase-within` time of this node. Absent if passes run only on request.' }),
    isOverdue: z.boolean().meta({ description: 'True if the files may hold deleted values older than the limit.' }),
    pass: z
      .object({
        id: count,
        step: z.string(),
        share: z.number().meta({ description: 'How much of the rewriting is done, 0 to 1.' }),
        bytesWritten: count,
      })
      .optional()
      .meta({ description: 'Absent between passes.' }),
    heldBy: waits.meta({
      description: 'The obstacles that may need an operator. The pass continues when they are gone.',
    }),
    waitingFor: waits.meta({ description: 'The waits that are expected to end by themselves.' }),
  })
  .meta({ description: 'How far the cluster has erased deleted values from its files.' });

export const erasureRequestSchema = erasureSchema.extend({
  requestId: count.meta({
    description: 'The requested erasure is complete once `completedId` has reached this number, on any node.',
  }),
});

export function addErasureRoutes(app: Hono<{ Bindings: HttpBindings }>, { member }: ErasureRoutesDependencies): void {
  app.post(
    '/v1/cluster/erasure',
    describeRoute({
      summary: 'Erase deleted values from the files of all nodes now',
      description: 'The pass covers all values that were deleted before this request. It may rewrite all files.',
      operationId: 'beginErasure',
      tags: ['cluster'],
      responses: {
        202: jsonAnswer('The pass is requested.', erasureRequestSchema),
        ...problemResponses([400, 409, 503]),
      },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      const { erasure } = member();
      return context.json({ requestId: erasure.request(), ...erasure.status() }, 202);
    },
  );

  app.get(
    '/v1/cluster/erasure',
    describeRoute({
      summary: 'How far the cluster has erased deleted values',
      operationId: 'getErasure',
      tags: ['cluster'],
      responses: {
        200: jsonAnswer('The time up to which values are erased, and the progress of the current pass.', erasureSchema),
        ...problemResponses([400, 503]),
      },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      return context.json(member().erasure.status());
    },
  );
}
