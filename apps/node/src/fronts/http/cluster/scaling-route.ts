/** `GET /v1/cluster/autoscaler`: how many members the cluster wants, and why. `PATCH`: its bounds, a pause, and its floor. */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { ClusterNode, NodeStatus, TopologyChangeResult } from '@kv/cluster-node';
import { hashTag } from '@kv/hash-ring';
import { maxSampledKeyBytes } from '@kv/wire/internal';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { Problem } from '../../../base/problem-details.ts';
import type { ActivityRouteDependencies } from '../activity/activity-route.ts';
import { shownKey } from '../activity/view-samples.ts';
import { jsonAnswer, problemResponses, timeoutParameter } from '../openapi/openapi-parts.ts';
import { addToAudit } from '../request/audit.ts';
import { readJsonAs } from '../request/body.ts';
import { readParameters } from '../request/parameters.ts';
import { requireDecided } from './topology-answers.ts';

const count = z.number().int().nonnegative();

export const scalingSchema = z
  .object({
    members: count.meta({ description: 'The current number of nodes, without those that are leaving.' }),
    wanted: count.meta({
      description: 'The wanted number of nodes. Start or stop servers until the cluster has this many.',
    }),
    decidedBy: z
      .string()
      .optional()
      .meta({ description: 'Name of the node that decides. Absent if no eligible node is up.' }),
    decision: z
      .object({
        acts: z.boolean().meta({
          description: 'True if `wanted` follows this decision. If not, the nodes lack the option `--autoscale`.',
        }),
        members: count.meta({ description: 'The recommended number of nodes.' }),
        rule: z.string(),
        because: z.string(),
        dataCentres: z.array(z.string()).readonly().optional().meta({
          description:
            'The data centres that need a server, or that can spare one (the least busy first). Absent: any data centre.',
        }),
        racks: z.array(z.string()).readonly().optional().meta({
          description: 'The racks in which the load needs a server, the smallest first. Absent: any rack will do.',
        }),
        needed: z
          .number()
          .optional()
          .meta({ description: 'The number of nodes that the load needs, if the limit allows only fewer.' }),
        floor: z
          .number()
          .optional()
          .meta({ description: 'The number of nodes that the peak load of the last days needed.' }),
        hold: z
          .object({ by: z.string(), because: z.string(), forMs: z.number().optional() })
          .optional()
          .meta({ description: 'Why the size does not change, and for how long at the current load.' }),
        growth: z
          .object({ members: z.number(), ms: z.number() })
          .optional()
          .meta({ description: 'The wanted or the next larger size, and how long the moves to it would take.' }),
      })
      .optional()
      .meta({ description: 'The latest decision. Absent if the answering node knows of no decision.' }),
    bounds: z
      .object({ min: count, max: count, setBy: z.enum(['options', 'operator']) })
      .optional()
      .meta({ description: 'The minimum and maximum number of nodes. Absent if no bounds are set.' }),
    paused: z.boolean().optional().meta({ description: 'True while an operator has paused the autoscaler.' }),
    automaticLeaves: z
      .array(z.string())
      .readonly()
      .optional()
      .meta({ description: 'The nodes whose leave the cluster may cancel.' }),
  })
  .meta({ description: 'How many nodes the cluster wants.' });

const autoscalerSchema = scalingSchema.extend({
  hotSpot: z
    .object({
      type: z.enum(['key', 'hash-tag']),
      keyspace: z.string(),
      partition: count,
      share: z.number().meta({ description: "The key's share of all requests." }),
      key: z
        .string()
        .optional()
        .meta({ description: 'The key, or the hash tag. Absent if the caller may not scan it.' }),
      encoding: z.literal('base64url').optional().meta({ description: 'Present if the key is not UTF-8.' }),
      truncated: z.literal(true).optional().meta({ description: 'The key may be longer than these 256 bytes.' }),
    })
    .optional()
    .meta({ description: 'A key or hash tag that gets so many requests that more nodes would not help.' }),
});

export type AutoscalerView = z.input<typeof autoscalerSchema>;

const nodes = z.int().min(1).max(1024);
const changeSchema = z.strictObject({
  bounds: z
    .strictObject({ min: nodes, max: nodes })
    .refine(({ min, max }) => min <= max, { error: 'min must not be above max' })
    .nullable()
    .optional()
    .meta({
      description: 'They override the option `--autoscale` of all nodes. With `null`, that option applies again.',
    }),
  paused: z.boolean().optional().meta({ description: 'While this is true, the cluster keeps its current size.' }),
  floor: z
    .null()
    .optional()
    .meta({ description: 'With `null`, past peak load no longer keeps the cluster from shrinking.' }),
});

export interface ScalingRouteDependencies extends ActivityRouteDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => ReturnType<ActivityRouteDependencies['member']> & Pick<ClusterNode, 'autoscaler' | 'topology'>;
  readonly status: () => NodeStatus | undefined;
}

/** Removes the hot spot from the status, because the name of a key may be a secret. */
export function withoutHotSpot({ hotSpot: _, ...scaling }: NodeStatus['scaling']): z.input<typeof scalingSchema> {
  return scaling;
}

export function viewAutoscaler(
  { scaling, keyspaces }: Pick<NodeStatus, 'scaling' | 'keyspaces'>,
  mayList: (keyspace: string, key: Uint8Array) => boolean,
): AutoscalerView {
  const keyspace = keyspaces.find(({ id }) => id === scaling.hotSpot?.keyspaceId)?.name;
  if (scaling.hotSpot === undefined || keyspace === undefined) return withoutHotSpot(scaling);
  const { key, isTag, partition, share } = scaling.hotSpot;
  const name = isTag ? hashTag(key) : key;
  const shown = mayList(keyspace, key) && shownKey({ key: name, truncated: name.length === maxSampledKeyBytes });
  return { ...scaling, hotSpot: { type: isTag ? 'hash-tag' : 'key', keyspace, partition, share, ...shown } };
}

export function addScalingRoute(
  app: Hono<{ Bindings: HttpBindings }>,
  { status, member, callerOf }: ScalingRouteDependencies,
): void {
  const viewFor = (incoming: IncomingMessage): AutoscalerView => {
    const current = status();
    if (current === undefined) throw new Problem('NOT_READY', 'this node is starting');
    const caller = callerOf(incoming);
    const mayList = (keyspace: string, key: Uint8Array): boolean =>
      caller === undefined || member().access.allows(caller, { verbs: ['scan'], keyspace, key });
    return viewAutoscaler(current, mayList);
  };

  app.get(
    '/v1/cluster/autoscaler',
    describeRoute({
      summary: 'How many nodes the cluster wants, and why',
      operationId: 'getAutoscaler',
      tags: ['cluster'],
      responses: { 200: jsonAnswer('The decision.', autoscalerSchema), ...problemResponses([400, 503]) },
    }),
    (context) => {
      readParameters(context.env.incoming, []);
      return context.json(viewFor(context.env.incoming));
    },
  );

  app.patch(
    '/v1/cluster/autoscaler',
    describeRoute({
      summary: 'Sets the bounds of the autoscaler, pauses it, or forgets its floor',
      description: 'An omitted setting keeps its value. The next decision follows within a second.',
      operationId: 'changeAutoscaler',
      tags: ['cluster'],
      parameters: [timeoutParameter],
      requestBody: {
        content: { 'application/json': { schema: z.toJSONSchema(changeSchema, { io: 'input' }) as object } },
      },
      responses: {
        200: jsonAnswer('The settings from now on.', autoscalerSchema),
        ...problemResponses([400, 409, 413, 503, 504]),
      },
    }),
    async (context) => {
      const { incoming } = context.env;
      const { timeoutMs } = readParameters(incoming, ['timeout']);
      const change = await readJsonAs(incoming, changeSchema);
      addToAudit(incoming, change);
      const { autoscaler, topology } = member();
      const result = await new Promise<TopologyChangeResult>((done) => autoscaler.change(change, timeoutMs, done));
      requireDecided(result, topology, 'ask again');
      return context.json(viewFor(incoming));
    },
  );
}
