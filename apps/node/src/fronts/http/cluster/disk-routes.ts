/** `POST` and `GET /v1/cluster/scrub`: this node verifies its files now. `GET /v1/cluster/room`: the spare space on all disks. */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { readParameters } from '../request/parameters.ts';

export interface DiskRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'room' | 'scrubs'>;
}

const count = z.number().int().nonnegative();

export const scrubStatusSchema = z
  .object({
    ageMs: count.meta({
      description:
        'Time since the node last finished verifying all its files, or since its start if it has not yet done so.',
    }),
    intervalMs: count
      .optional()
      .meta({ description: 'How often the node verifies all its files. Absent if it does so only on request.' }),
    bytesLeft: count
      .optional()
      .meta({ description: 'The bytes that the current pass has yet to read. Absent between passes.' }),
  })
  .meta({ description: 'How far the node has verified its files.' });

export const scrubSchema = scrubStatusSchema.extend({
  generation: count.meta({
    description: 'The generation of this node. If it changes, the node has restarted and forgotten the request.',
  }),
  bytes: count.meta({ description: 'The bytes that the current or last pass has read.' }),
  damagedFiles: count.meta({ description: 'Files in which the present or last pass has found corruption.' }),
  healing: z
    .object({ files: count, ranges: count })
    .meta({ description: 'The corrupted data that is still being repaired.' }),
  unhealed: z.array(z.string()).readonly().meta({ description: 'Corrupted files that this node cannot repair.' }),
});

export const roomSchema = z.object({
  members: z.array(
    z.object({
      name: z.string(),
      spareBytes: count.optional().meta({
        description:
          "The bytes that moves and restores may add to the node's disk. Absent if the node is unresponsive.",
      }),
    }),
  ),
});

export function addDiskRoutes(app: Hono<{ Bindings: HttpBindings }>, { member }: DiskRoutesDependencies): void {
  app.post(
    '/v1/cluster/scrub',
    describeRoute({
      summary: 'Verify all files of this node now',
      description:
        'The node repairs the corruption that it finds. To verify the whole cluster, send this request to every node.',
      operationId: 'beginScrub',
      tags: ['cluster'],
      responses: { 202: jsonAnswer('The pass has begun.', scrubSchema), ...problemResponses([400, 503]) },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      return context.json(member().scrubs.request(), 202);
    },
  );

  app.get(
    '/v1/cluster/scrub',
    describeRoute({
      summary: 'How far this node has verified its files',
      operationId: 'getScrub',
      tags: ['cluster'],
      responses: { 200: jsonAnswer('Its progress.', scrubSchema), ...problemResponses([400, 503]) },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      return context.json(member().scrubs.progress());
    },
  );

  app.get(
    '/v1/cluster/room',
    describeRoute({
      summary: 'How much more data each node can take',
      operationId: 'getRoom',
      tags: ['cluster'],
      responses: {
        200: jsonAnswer('The bytes that each node can still take.', roomSchema),
        ...problemResponses([400, 503]),
      },
    }),
    async (context) => {
      readParameters(context.env.incoming, []);
      return context.json({ members: await member().room.ofMembers() });
    },
  );
}
