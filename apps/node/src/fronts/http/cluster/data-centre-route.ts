/** `PUT /v1/cluster/data-centres/{name}`: assigns running members to a data centre, or renames their data centre. */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import { caseWarnings } from '@kv/cluster-node/internal';
import type { Hono } from 'hono';
import { describeRoute, type DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { readJsonAs } from '../request/body.ts';
import { readParameters } from '../request/parameters.ts';
import { checkPlaceName } from './place-name.ts';
import { requireDecided } from './topology-answers.ts';

interface DataCentreRouteDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'topology' | 'changeMembers'>;
}

const namingSchema = z
  .strictObject({
    nodes: z
      .array(z.string())
      .min(1)
      .optional()
      .meta({ description: 'The names of the nodes to assign to the data centre.' }),
    from: z.string().optional().meta({ description: 'The present name of the data centre that is renamed.' }),
  })
  .refine(({ nodes, from }) => nodes === undefined || from === undefined, { error: 'give nodes or from, not both' });

const namedSchema = z.object({
  nodes: z.array(z.string()).meta({ description: 'All nodes that are in this data centre now.' }),
  warnings: z.array(z.string()),
});

const describeNaming: DescribeRouteOptions = {
  summary: 'Assign nodes to a data centre, or rename a data centre',
  description:
    'With an empty object, all nodes without a data centre get this one. Keyspaces follow a new name. ' +
    'The answer is `NOT_SUPPORTED` if replicas of these nodes would move. The request can be repeated.',
  operationId: 'nameDataCentre',
  tags: ['cluster'],
  parameters: [
    { name: 'name', in: 'path', required: true, schema: { type: 'string' }, description: 'The new name.' },
    timeoutParameter,
  ],
  requestBody: {
    content: { 'application/json': { schema: z.toJSONSchema(namingSchema, { io: 'input' }) as object } },
  },
  responses: {
    200: jsonAnswer('The nodes belong to the data centre.', namedSchema),
    ...problemResponses([400, 404, 409, 413, 503, 504]),
  },
};

export function addDataCentreRoute(
  app: Hono<{ Bindings: HttpBindings }>,
  { member }: DataCentreRouteDependencies,
): void {
  app.put('/v1/cluster/data-centres/:name', describeRoute(describeNaming), async (context) => {
    const { incoming } = context.env;
    const dataCentre = context.req.param('name');
    checkPlaceName('data centre', dataCentre);
    const { timeoutMs } = readParameters(incoming, ['timeout']);
    const { nodes, from } = await readJsonAs(incoming, namingSchema);
    const here = member();
    const change = { kind: 'name-data-centre', dataCentre, members: nodes, from } as const;
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(change, timeoutMs, done));
    const { members } = requireDecided(result, here.topology, 'ask again').topology;
    const there = members.filter((each) => each.dataCentre === dataCentre);
    return context.json({ nodes: there.map(({ name }) => name), warnings: caseWarnings(members, dataCentre) });
  });
}
