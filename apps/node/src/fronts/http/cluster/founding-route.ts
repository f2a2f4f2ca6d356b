/** `GET /v1/cluster/founding`: founders with empty folders ask each other whether the cluster is new. */
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { foundingPath, type FoundingView, foundingViewSchema } from '../../../bootstrap/founding-file.ts';
import { checkCallerRelease } from '../../../bootstrap/older-node.ts';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';

export function addFoundingRoute(app: Hono<{ Bindings: HttpBindings }>, view: () => FoundingView): void {
  app.get(
    foundingPath,
    describeRoute({
      summary: 'The bootstrap state of this node',
      description:
        'A node with a ticket and no bootstrap id is still waiting for the other initial nodes. This path answers even before the node is ready.',
      operationId: 'getFounding',
      tags: ['cluster'],
      responses: {
        200: jsonAnswer('The bootstrap state as this node has stored it.', foundingViewSchema),
        ...problemResponses([409]),
      },
    }),
    (context) => {
      checkCallerRelease(context.env.incoming.headers['user-agent']);
      return context.json(view());
    },
  );
}
