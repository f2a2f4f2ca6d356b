/** `PUT /v1/cluster/racks/{name}`: puts running members into a rack, or renames their rack. */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute, type DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { readJsonAs } from '../request/body.ts';
import { readParameters } from '../request/parameters.ts';
import { checkPlaceName } from './place-name.ts';
import { requireDecided } from './topology-answers.ts';

interface RackRouteDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'topology' | 'changeMembers'>;
}

const namingSchema = z.strictObject({
  members: z.array(z.string()).min(1).meta({ description: 'The names of the nodes to put into the rack.' }),
});

const rackSchema = z.object({
  members: z.array(z.string()).meta({ description: 'All nodes that are in a rack of this name now.' }),
});

const describeNaming: DescribeRouteOptions = {
  summary: 'Put nodes into a rack, or rename a rack',
  description:
    'To rename a rack, name all its nodes. The answer is `NOT_SUPPORTED` if replicas would move, or if the nodes of one server ' +
    'would be in different racks. The request can be repeated.',
  operationId: 'nameRack',
  tags: ['cluster'],
  parameters: [
    { name: 'name', in: 'path', required: true, schema: { type: 'string' }, description: 'The name of the rack.' },
    timeoutParameter,
  ],
  requestBody: {
    content: { 'application/json': { schema: z.toJSONSchema(namingSchema, { io: 'input' }) as object } },
  },
  responses: {
    200: jsonAnswer('The nodes are in the rack.', rackSchema),
    ...problemResponses([400, 404, 409, 413, 503, 504]),
  },
};

export function addRackRoute(app: Hono<{ Bindings: HttpBindings }>, { member }: RackRouteDependencies): void {
  app.put('/v1/cluster/racks/:name', describeRoute(describeNaming), async ({ env: { incoming }, req, json }) => {
    const rack = req.param('name');
    checkPlaceName('rack', rack);
    const { timeoutMs } = readParameters(incoming, ['timeout']);
    const change = { kind: 'name-rack', rack, ...(await readJsonAs(incoming, namingSchema)) } as const;
    const here = member();
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(change, timeoutMs, done));
    const { members } = requireDecided(result, here.topology, 'ask again').topology;
    return json({ members: members.filter((each) => each.rack === rack).map(({ name }) => name) });
  });
}
