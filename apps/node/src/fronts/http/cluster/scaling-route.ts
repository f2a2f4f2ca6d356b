/** `GET /v1/cluster/autoscaler`: how many members the cluster wants, and why. */
import type { HttpBindings } from '@hono/node-server';
import type { NodeStatus } from '@kv/cluster-node';
import { hashTag } from '@kv/hash-ring';
import { maxSampledKeyBytes } from '@kv/wire';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { z } from 'zod';
import { Problem } from '../../../base/problem-details.ts';
import type { ActivityRouteDependencies } from '../activity/activity-route.ts';
import { shownKey } from '../activity/view-samples.ts';
import { jsonAnswer, problemResponses } from '../openapi/openapi-parts.ts';
import { readParameters } from '../request/parameters.ts';

const count = z.number().int().nonnegative();

export const scalingSchema = z
  .object({
    members: count.meta({ description: 'How many there are, without those that leave.' }),
    wanted: count.meta({
      description: 'How many there are to be. Start or stop servers until there are this many.',
    }),
    decidedBy: z
      .string()
      .optional()
      .meta({ description: 'Name of the node that decides; absent: none that could is up.' }),
    decision: z
      .object({
        acts: z
          .boolean()
          .meta({ description: 'True if `wanted` follows it. If not, the nodes lack the option `--autoscale`.' }),
        members: count.meta({ description: 'How many there should be.' }),
        rule: z.string(),
        because: z.string(),
        dataCentres: z.array(z.string()).readonly().optional().meta({
          description:
            'Where to add servers, or each data centre that can spare one, the idlest first. Absent: anywhere.',
        }),
      })
      .optional()
      .meta({ description: 'The latest one; absent: the answering node has not heard of any.' }),
  })
  .meta({ description: 'How many nodes the cluster wants.' });

const autoscalerSchema = scalingSchema.extend({
  hotSpot: z
    .object({
      type: z.enum(['key', 'hash-tag']),
      keyspace: z.string(),
      partition: count,
      share: z.number().meta({ description: 'Its fraction of all requests.' }),
      key: z
        .string()
        .optional()
        .meta({ description: 'The key, or the hash tag. Absent if the caller may not scan it.' }),
      encoding: z.literal('base64url').optional().meta({ description: 'Present if the key is not UTF-8.' }),
      truncated: z.literal(true).optional().meta({ description: 'The key may be longer than these 256 bytes.' }),
    })
    .optional()
    .meta({ description: 'The key or hash tag because of which more nodes would not help.' }),
});

export type AutoscalerView = z.input<typeof autoscalerSchema>;

interface ScalingRouteDependencies extends ActivityRouteDependencies {
  readonly status: () => NodeStatus | undefined;
}

/** The name of a key may be a secret, so the status leaves it out. */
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
      const current = status();
      if (current === undefined) throw new Problem('NOT_READY', 'this node is starting');
      const caller = callerOf(context.env.incoming);
      const mayList = (keyspace: string, key: Uint8Array): boolean =>
        caller === undefined || member().access.allows(caller, { verbs: ['scan'], keyspace, key });
      return context.json(viewAutoscaler(current, mayList));
    },
  );
}
