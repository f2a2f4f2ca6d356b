/**
 * `PUT /v1/cluster/members/{id}`: a server joins. It sends this request itself, with the id that it drew (see
 * `--join`). `DELETE /v1/cluster/members/{name}` or `POST …/leave`: a member leaves. `PATCH`: a member gets another
 * weight.
 */
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { HttpBindings } from '@hono/node-server';
import { findNodeByAlias } from '@kv/admin-client';
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import { adviceAfterJoin } from '@kv/cluster-node/internal';
import { encodeTopologyRecord, type TopologyState } from '@kv/wire';
import type { Handler, Hono } from 'hono';
import { describeRoute, type DescribeRouteOptions } from 'hono-openapi';
import { z } from 'zod';
import { addressForm, formatAddress, isAddress, parseAddress } from '../../../base/address-forms.ts';
import { Problem } from '../../../base/problem-details.ts';
import { checkCallerRelease } from '../../../bootstrap/older-node.ts';
import { splitAddress } from '../../../config/listen-address.ts';
import { weightSchema } from '../../../config/weight.ts';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { readJsonAs } from '../request/body.ts';
import { booleanOf, readParameters } from '../request/parameters.ts';
import { planSchema, viewPlan } from './plan-schema.ts';
import { requireDecided } from './topology-answers.ts';

export interface MemberRoutesDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'topology' | 'changeMembers' | 'plans' | 'status' | 'founding'>;
}

type MemberChange = Parameters<ClusterNode['changeMembers']>[0];

const idForm = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
const nameForm = /^[a-z0-9][a-z0-9._-]{0,63}$/;

const joinSchema = z.strictObject({
  name: z
    .string()
    .regex(nameForm)
    .optional()
    .meta({ description: 'Default: the name of the node in `instead`, or the next free `node-N`.' }),
  address: z.string().refine(isAddress, { error: addressForm }),
  weight: weightSchema
    .optional()
    .meta({ description: "Default: the weight of the node in `instead`, a share of the server's weight, or 1." }),
  rack: z
    .string()
    .max(64)
    .optional()
    .meta({ description: 'Default: the rack of the other nodes on the server, or of the node in `instead`.' }),
  dataCentre: z
    .string()
    .max(64)
    .optional()
    .meta({ description: 'Default: the data centre of the node in `instead`, or the only data centre.' }),
  instead: z.string().optional().meta({
    description: 'Name of a permanently lost node. That node is removed, and the new node takes over all its replicas.',
  }),
  formerly: z.string().regex(idForm).optional().meta({
    description:
      'The id that this node had before healing removed it. The node gets back its weight, its rack and, if free, its name.',
  }),
  acceptDataLoss: z.boolean().optional().meta({ description: 'As `accept-data-loss` of `removeMember`.' }),
});

const joinedSchema = z.object({
  name: z.string(),
  topology: z.string().meta({ description: 'The topology with which the node starts, in Base64.' }),
  founding: z.string().optional().meta({ description: 'The bootstrap id of the cluster, if this node knows it.' }),
  advice: z
    .array(z.string())
    .optional()
    .meta({ description: "Remaining steps for the node's data centre, and which writes a replacement may have lost." }),
});

export const dryParameter = {
  name: 'dry',
  in: 'query',
  schema: { type: 'boolean' },
  description: 'Nothing is changed: the answer is the plan that would follow.',
} as const;

export const ignoreRoomParameter = {
  name: 'ignore-room',
  in: 'query',
  schema: { type: 'boolean' },
  description:
    'Makes the change even if a node seems to lack disk space for its new replicas. Without it the answer is `NO_ROOM` then. ' +
    'The move still pauses before it fills a disk.',
} as const;

const describeJoin: DescribeRouteOptions = {
  summary: 'Add a node to the cluster',
  description:
    'The new node sends this request, and repeats it with the same id until it gets an answer. Then the node starts, and takes over its share of the data. ' +
    'The cluster refuses a server whose User-Agent is missing, or names a release of kv-node before 0.12.0.',
  operationId: 'joinCluster',
  tags: ['cluster'],
  parameters: [
    {
      name: 'name',
      in: 'path',
      required: true,
      schema: { type: 'string', format: 'uuid' },
      description: 'Id of the server, which may have no name yet.',
    },
    timeoutParameter,
    dryParameter,
  ],
  requestBody: {
    content: { 'application/json': { schema: z.toJSONSchema(joinSchema, { io: 'input' }) as object } },
  },
  responses: {
    200: jsonAnswer('The node has joined.', z.union([joinedSchema, planSchema])),
    ...problemResponses([400, 409, 413, 503, 504]),
  },
};

const describeLeave: DescribeRouteOptions = {
  summary: 'Make a node leave the cluster',
  description:
    'The node first moves all its data to the other nodes, and then stops by itself. It serves requests until then.',
  operationId: 'leaveCluster',
  tags: ['cluster'],
  parameters: [
    { name: 'name', in: 'path', required: true, schema: { type: 'string' }, description: 'The name of the node.' },
    {
      name: 'automatic',
      in: 'query',
      schema: { type: 'boolean' },
      description:
        'For a program that follows the autoscaler: the cluster cancels the leave if it needs the node again. ' +
        'The answer is `NOT_WANTED` unless the cluster wants fewer nodes, and the hand-backs of the node are complete. ' +
        'A later leave without this parameter is final.',
    },
    ignoreRoomParameter,
    timeoutParameter,
    dryParameter,
  ],
  responses: {
    200: jsonAnswer('The plan of a dry run.', planSchema),
    202: { description: 'The change is accepted, and the data moves in the background.' },
    ...problemResponses([400, 404, 409, 503, 504]),
  },
};

const weighSchema = z.strictObject({
  weight: weightSchema.meta({ description: 'The capacity of the node, relative to the other nodes.' }),
});

const describeWeigh: DescribeRouteOptions = {
  summary: 'Change the weight of a node',
  description: 'A node of weight 2 gets twice as much data as one of weight 1.',
  operationId: 'weighMember',
  tags: ['cluster'],
  parameters: [
    { name: 'name', in: 'path', required: true, schema: { type: 'string' }, description: 'The name of the node.' },
    ignoreRoomParameter,
    timeoutParameter,
    dryParameter,
  ],
  requestBody: {
    content: { 'application/json': { schema: z.toJSONSchema(weighSchema, { io: 'input' }) as object } },
  },
  responses: {
    200: jsonAnswer('The plan of a dry run.', planSchema),
    202: { description: 'The change is accepted, and the data moves in the background.' },
    ...problemResponses([400, 404, 409, 413, 503, 504]),
  },
};

export function addMemberRoutes(app: Hono<{ Bindings: HttpBindings }>, { member }: MemberRoutesDependencies): void {
  // The parameter `name` holds an id here, because OpenAPI requires the same parameter name for all methods of a path.
  app.put('/v1/cluster/members/:name', describeRoute(describeJoin), async (context) => {
    const { incoming } = context.env;
    const id = context.req.param('name');
    if (!idForm.test(id)) throw new Problem('INVALID_PARAMETER', `the node id must be a UUID in lowercase, got ${id}`);
    const { timeoutMs, parameters } = readParameters(incoming, ['timeout', 'dry']);
    const isDry = booleanOf(parameters, 'dry');
    const { instead, formerly, acceptDataLoss, ...asked } = await readJsonAs(incoming, joinSchema);
    const here = member();
    const { members } = here.status();
    checkReachable(asked.address, { members });
    // A server that returns has writes to hand back, and one that repeats its request is a member already.
    if (formerly === undefined && !members.some((each) => each.id === id))
      await checkSpelling(
        asked.address,
        members.filter(({ name }) => name !== instead),
      );
    if (!isDry) checkCallerRelease(incoming.headers['user-agent']);
    // A missing name or weight is chosen when the members agree on the change, because other servers may join at the same time.
    const change = { kind: 'join', member: { id, ...asked }, instead, formerly, acceptDataLoss } as const;
    if (isDry) return context.json(viewPlan(await here.plans.preview(change), here.topology));
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(change, timeoutMs, done));
    const { topology, warning } = requireDecided(result, here.topology, 'repeat the request with the same id');
    const joined = topology.members.find((each) => each.id === id);
    const advice = joined === undefined ? [] : adviceAfterJoin(topology, joined);
    if (asked.rack !== undefined && joined?.rack !== undefined && joined.rack !== asked.rack)
      advice.push(`${joined.name} is in the rack ${joined.rack}, which has replaced ${asked.rack}: kv rack changes it`);
    if (warning !== undefined) advice.push(warning);
    return context.json({
      name: joined?.name,
      topology: encodeTopologyRecord(topology).toBase64(),
      founding: here.founding,
      ...(advice.length > 0 && { advice }),
    });
  });

  /**
   * Changes an existing member. A dry run changes nothing.
   * @returns the plan of a dry run, else undefined
   */
  const change = async (
    incoming: IncomingMessage,
    read: (parameters: Parameters<typeof booleanOf>[0]) => Promise<Extract<MemberChange, { kind: 'leave' | 'weigh' }>>,
    more: readonly 'automatic'[] = [],
  ): Promise<ReturnType<typeof viewPlan> | undefined> => {
    const { timeoutMs, parameters } = readParameters(incoming, ['timeout', 'dry', 'ignore-room', ...more]);
    const isDry = booleanOf(parameters, 'dry');
    const asked = { ...(await read(parameters)), ignoreRoom: booleanOf(parameters, 'ignore-room') };
    const here = member();
    if (isDry) return viewPlan(await here.plans.preview(asked), here.topology);
    const result = await new Promise<TopologyChangeResult>((done) => here.changeMembers(asked, timeoutMs, done));
    requireDecided(result, here.topology, 'ask again');
    return undefined;
  };

  const leave: Handler<{ Bindings: HttpBindings }, '/:name'> = async (context) => {
    const name = context.req.param('name');
    const plan = await change(
      context.env.incoming,
      async (parameters) => ({ kind: 'leave', name, automatic: booleanOf(parameters, 'automatic') }),
      ['automatic'],
    );
    return plan === undefined ? context.body(null, 202) : context.json(plan);
  };
  app.delete('/v1/cluster/members/:name', describeRoute(describeLeave), leave);
  app.post('/v1/cluster/members/:name/leave', describeRoute({ ...describeLeave, operationId: 'leaveMember' }), leave);

  app.patch('/v1/cluster/members/:name', describeRoute(describeWeigh), async (context) => {
    const { incoming } = context.env;
    const name = context.req.param('name');
    const plan = await change(incoming, async () => {
      const { weight } = await readJsonAs(incoming, weighSchema);
      return { kind: 'weigh', name, weight };
    });
    return plan === undefined ? context.body(null, 202) : context.json(plan);
  });
}

/** Refuses to mix loopback addresses with others: such members could not reach each other. */
function checkReachable(address: string, { members }: Pick<TopologyState, 'members'>): void {
  const other = members.find((member) => isLocal(member.address) !== isLocal(address));
  if (other === undefined) return;
  const why = `${other.name} listens at ${other.address}, and the nodes must either all use loopback addresses or all use other addresses`;
  throw new Problem('ADDRESS_UNREACHABLE', `${why}: choose another address than ${address} with --listen`);
}

/** Refuses another name for a server of the cluster: the ring would take it for a further server. */
async function checkSpelling(address: string, members: TopologyState['members']): Promise<void> {
  const neighbour = await findNodeByAlias(address, members);
  if (neighbour === undefined) return;
  const known = formatAddress({ ...splitAddress(address), host: splitAddress(neighbour.address).host });
  const found = `${address} is on the server of ${neighbour.name} under another name, so that server could get two replicas of a key`;
  throw new Problem('NOT_SUPPORTED', `${found}: write the address as ${known}, in kv invite or with --address`);
}

function isLocal(address: string): boolean {
  const host = parseAddress(address)?.host ?? '';
  return host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.'));
}
