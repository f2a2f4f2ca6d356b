/** `PUT /v1/cluster/partitions`: splits the partitions. */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { readJsonAs } from '../request/body.ts';
import { booleanOf, readParameters } from '../request/parameters.ts';
import { dryParameter } from './member-routes.ts';
import { requireDecided } from './topology-answers.ts';

export interface SplitRouteDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'topology' | 'split' | 'checkSplit'>;
}

/** The member checks the number, because its limits depend on the cluster. */
const partitionsSchema = z.strictObject({
  partitions: z
    .int()
    .min(1)
    .meta({ description: 'The number after the split: a power of two, from the present number up to 65,536.' }),
});

export function addSplitRoute(app: Hono<{ Bindings: HttpBindings }>, { member }: SplitRouteDependencies): void {
  app.put(
    '/v1/cluster/partitions',
    describeRoute({
      summary: 'Splits the partitions',
      description:
        'Every key keeps its owners, so no replica moves. A split cannot be undone. If the cluster has that many partitions ' +
        'already, nothing changes, so the request can be repeated.',
      operationId: 'splitPartitions',
      tags: ['cluster'],
      parameters: [
        timeoutParameter,
        { ...dryParameter, description: 'Checks that the split is possible, and changes nothing.' },
      ],
      requestBody: {
        content: { 'application/json': { schema: z.toJSONSchema(partitionsSchema, { io: 'input' }) as object } },
      },
      responses: {
        200: jsonAnswer('The number of partitions from now on.', partitionsSchema),
        ...problemResponses([400, 409, 413, 503, 504]),
      },
    }),
    async (context) => {
      const { timeoutMs, parameters } = readParameters(context.env.incoming, ['timeout', 'dry']);
      const isDry = booleanOf(parameters, 'dry');
      const { partitions } = await readJsonAs(context.env.incoming, partitionsSchema);
      const here = member();
      if (isDry) {
        here.checkSplit(partitions);
        return context.json({ partitions });
      }
      const result = await new Promise<TopologyChangeResult>((done) => here.split(partitions, timeoutMs, done));
      requireDecided(result, here.topology, 'repeat the request with the same number');
      return context.json({ partitions });
    },
  );
}
