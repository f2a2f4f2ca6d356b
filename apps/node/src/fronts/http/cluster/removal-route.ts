/** The routes for permanent failures: of a member, of a data centre, and of so many members that the rest have no majority. */
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import type { Context, Hono } from 'hono';
import { describeRoute, type DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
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
    '`DATA_LOSS` then, and names the keyspaces.',
} as const;

const warnedSchema = z.object({
  warning: z
    .string()
    .optional()
    .meta({ description: 'The keyspaces that may have lost writes, although no consent was needed.' }),
});

const removalResponses = {
  200: jsonAnswer('The plan of a dry run.', planSchema),
  202: jsonAnswer('The removal is accepted. The replicas of the node are restored in the background.', warnedSchema),
  ...problemResponses([400, 404, 409, 503, 504]),
};

const describeRemoval: DescribeRouteOptions = {
  summary: 'Remove a permanently lost node',
  description:
    'The other nodes restore its replicas from their own. Its data directory cannot be used again. A new server can take over all of ' +
    'its replicas instead: see the field `instead` of `joinCluster`.',
  operationId: 'removeMember',
  tags: ['cluster'],
  parameters: [
    { name: 'name', in: 'path', required: true, schema: { type: 'string' }, description: 'The name of the node.' },
    acceptsLossParameter,
    ignoreRoomParameter,
    timeoutParameter,
    dryParameter,
  ],
  responses: removalResponses,
};

const describeCentreRemoval: DescribeRouteOptions = {
  summary: 'Remove a permanently lost data centre',
  description:
    'Removes its nodes, and takes it out of all keyspaces. If it had most voters, all other nodes have to run. A repetition changes nothing.',
  operationId: 'removeDataCentre',
  tags: ['cluster'],
  parameters: [
    {
      name: 'name',
      in: 'path',
      required: true,
      schema: { type: 'string' },
      description: 'The name of the data centre, or several with commas between them.',
    },
    acceptsLossParameter,
    ignoreRoomParameter,
    timeoutParameter,
    dryParameter,
  ],
  responses: removalResponses,
};

const describeRecovery: DescribeRouteOptions = {
  summary: 'Recover from the permanent loss of most voters',
  description:
    'The remaining nodes continue without the lost nodes, and must all be running. A lost node that comes back stops at once.',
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
    202: jsonAnswer(
      'The recovery is accepted. The replicas of the lost nodes are restored in the background.',
      warnedSchema,
    ),
    ...problemResponses([400, 404, 409, 503, 504]),
  },
};

type Change = Parameters<ClusterNode['changeMembers']>[0];

type Removed = { readonly kind: 'remove'; readonly name: string } | Extract<Change, { kind: 'remove-centres' }>;

const adviceIfUnknown: Partial<Record<Change['kind'], string>> = {
  recover: 'repeat the request until it succeeds or there is no such node, and start no lost node before that',
  'remove-centres': 'repeat the request until it succeeds, and start no lost node before that',
};

export function addRemovalRoute(app: Hono<{ Bindings: HttpBindings }>, { member }: MemberRoutesDependencies): void {
  const decide = async (change: Change, timeoutMs: number): Promise<z.infer<typeof warnedSchema>> => {
    const here = member();
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(change, timeoutMs, done));
    const { warning } = requireDecided(
      result,
      here.topology,
      adviceIfUnknown[change.kind] ?? 'list the nodes to find out',
    );
    return { warning };
  };

  const remove = async (context: Context<{ Bindings: HttpBindings }>, removed: Removed): Promise<Response> => {
    const { parameters, timeoutMs } = readParameters(context.env.incoming, [
      acceptsLoss,
      'ignore-room',
      'timeout',
      'dry',
    ]);
    const acceptDataLoss = booleanOf(parameters, acceptsLoss);
    const change = { ...removed, acceptDataLoss, ignoreRoom: booleanOf(parameters, 'ignore-room') };
    if (booleanOf(parameters, 'dry'))
      return context.json(viewPlan(await member().plans.preview(change), member().topology));
    return context.json(await decide(change, timeoutMs), 202);
  };

  app.post('/v1/cluster/members/:name/remove', describeRoute(describeRemoval), (context) =>
    remove(context, { kind: 'remove', name: context.req.param('name') }),
  );

  app.post('/v1/cluster/data-centres/:name/remove', describeRoute(describeCentreRemoval), (context) =>
    remove(context, { kind: 'remove-centres', dataCentres: context.req.param('name').split(',') }),
  );

  app.post('/v1/cluster/recover', describeRoute(describeRecovery), async (context) => {
    const { parameters, timeoutMs } = readParameters(context.env.incoming, ['lost', acceptsLoss, 'timeout']);
    const lost = (parameters.get('lost') ?? '').split(',').filter(Boolean);
    if (lost.length === 0)
      throw new Problem('INVALID_PARAMETER', 'lost must name the permanently lost nodes, separated by commas');
    const acceptDataLoss = booleanOf(parameters, acceptsLoss);
    return context.json(await decide({ kind: 'recover', lost, acceptDataLoss }, timeoutMs), 202);
  });
}
