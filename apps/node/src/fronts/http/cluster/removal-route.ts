/**
 * `POST /v1/cluster/members/{name}/remove`: a member has failed permanently, and the others take over its ranges. `POST
 * /v1/cluster/recover`: so many have failed that the rest have no majority.
 */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import type { Hono } from 'hono';
import { describeRoute, type DescribeRouteOptions } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { booleanOf, readParameters } from '../request/parameters.ts';
import { dryParameter, ignoreRoomParameter, type MemberRoutesDependencies } from './member-routes.ts';
import { planSchema, viewPlan } from './plan-schema.ts';
import { requireDecided } from './topology-answers.ts';

const acceptsLoss = 'accept-data-loss';

const acceptsLossParameter = {
  name: acceptsLoss,
  in: 'query',
  schema: { type: 'boolean' },
  description:
    'Removes the node even if the remaining replicas may lack acknowledged writes. Without it the answer is ' +
    '`DATA_LOSS` then, and names the partitions.',
} as const;

const describeRemoval: DescribeRouteOptions = {
  summary: 'A node is gone for good',
  description:
    'The others fill its places from the replicas that they have. Its data directory is of no use any more. A new server can take all of ' +
    'its places instead: see the field `instead` of `joinCluster`.',
  operationId: 'removeMember',
  tags: ['cluster'],
  parameters: [
    { name: 'name', in: 'path', required: true, schema: { type: 'string' }, description: 'The name of the node.' },
    acceptsLossParameter,
    ignoreRoomParameter,
    timeoutParameter,
    dryParameter,
  ],
  responses: {
    200: jsonAnswer('The plan of a dry run.', planSchema),
    202: { description: 'It is decided. To copy what it had takes a while.' },
    ...problemResponses([400, 404, 409, 503, 504]),
  },
};

const describeRecovery: DescribeRouteOptions = {
  summary: 'Most nodes that decide about the topology are gone for good',
  description:
    'All other nodes go on without the lost ones. Each of them has to run. A lost node that comes back stops at once.',
  operationId: 'recoverCluster',
  tags: ['cluster'],
  parameters: [
    {
      name: 'lost',
      in: 'query',
      required: true,
      schema: { type: 'string' },
      description: 'Names of all lost nodes, with commas between them.',
    },
    acceptsLossParameter,
    timeoutParameter,
  ],
  responses: {
    202: { description: 'It is decided. The others copy what the lost ones had, which takes a while.' },
    ...problemResponses([400, 404, 409, 503, 504]),
  },
};

type Change = Parameters<ClusterNode['changeMembers']>[0];

export function addRemovalRoute(app: Hono<{ Bindings: HttpBindings }>, { member }: MemberRoutesDependencies): void {
  const decide = async (change: Change, timeoutMs: number): Promise<void> => {
    const here = member();
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(change, timeoutMs, done));
    const again = 'repeat it until it succeeds or there is no such node, and start no lost node before that';
    requireDecided(result, here.topology, change.kind === 'recover' ? again : 'look at the nodes to find out');
  };

  app.post('/v1/cluster/members/:name/remove', describeRoute(describeRemoval), async (context) => {
    const { parameters, timeoutMs } = readParameters(context.env.incoming, [
      acceptsLoss,
      'ignore-room',
      'timeout',
      'dry',
    ]);
    const acceptDataLoss = booleanOf(parameters, acceptsLoss);
    const ignoreRoom = booleanOf(parameters, 'ignore-room');
    const change = { kind: 'remove', name: context.req.param('name'), acceptDataLoss, ignoreRoom } as const;
    if (booleanOf(parameters, 'dry'))
      return context.json(viewPlan(await member().plans.preview(change), member().topology));
    await decide(change, timeoutMs);
    return context.body(null, 202);
  });

  app.post('/v1/cluster/recover', describeRoute(describeRecovery), async (context) => {
    const { parameters, timeoutMs } = readParameters(context.env.incoming, ['lost', acceptsLoss, 'timeout']);
    const lost = (parameters.get('lost') ?? '').split(',').filter(Boolean);
    if (lost.length === 0) throw new Problem('INVALID_PARAMETER', 'lost names the nodes that are gone for good');
    await decide({ kind: 'recover', lost, acceptDataLoss: booleanOf(parameters, acceptsLoss) }, timeoutMs);
    return context.body(null, 202);
  });
}
