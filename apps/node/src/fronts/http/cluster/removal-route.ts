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
  202: jsonAnswer('It is decided. To copy what it had takes a while.', warnedSchema),
  ...problemResponses([400, 404, 409, 503, 504]),
};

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
  responses: removalResponses,
};

const describeCentreRemoval: DescribeRouteOptions = {
  summary: 'A data centre is gone for good',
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
    202: jsonAnswer('It is decided. The others copy what the lost ones had, which takes a while.', warnedSchema),
    ...problemResponses([400, 404, 409, 503, 504]),
  },
};

type Change = Parameters<ClusterNode['changeMembers']>[0];

type Removed = { readonly kind: 'remove'; readonly name: string } | Extract<Change, { kind: 'remove-centres' }>;

const adviceIfUnknown: Partial<Record<Change['kind'], string>> = {
  recover: 'repeat it until it succeeds or there is no such node, and start no lost node before that',
  'remove-centres': 'repeat it until it succeeds, and start no lost node before that',
};

export function addRemovalRoute(app: Hono<{ Bindings: HttpBindings }>, { member }: MemberRoutesDependencies): void {
  const decide = async (change: Change, timeoutMs: number): Promise<z.infer<typeof warnedSchema>> => {
    const here = member();
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(change, timeoutMs, done));
    const { warning } = requireDecided(
      result,
      here.topology,
      adviceIfUnknown[change.kind] ?? 'look at the nodes to find out',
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
    if (lost.length === 0) throw new Problem('INVALID_PARAMETER', 'lost names the nodes that are gone for good');
    const acceptDataLoss = booleanOf(parameters, acceptsLoss);
    return context.json(await decide({ kind: 'recover', lost, acceptDataLoss }, timeoutMs), 202);
  });
}
