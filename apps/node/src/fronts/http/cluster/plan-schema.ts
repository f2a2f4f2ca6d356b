/** The schemas of a rebalance plan and of the ring. */
import type { ClusterNode } from '@kv/cluster-node';
import type { MovePlan } from '@kv/cluster-node/internal';
import { z } from 'zod';

const count = z.number().int().nonnegative();
const share = z.number().min(0).max(1);

const replicas = z.union([count, z.record(z.string(), count)]);
const loweredLevel = z
  .literal('all')
  .optional()
  .meta({ description: "Present only if the keyspace's level needs more replicas than remain." });

const centreRemovalSchema = z.object({
  nodes: z.array(z.string()).readonly().meta({ description: 'Names of the nodes that are removed.' }),
  isRecovery: z
    .boolean()
    .meta({ description: 'True if most voters are among the removed nodes. All other nodes must then be running.' }),
  keyspaces: z
    .array(
      z.object({
        name: z.string(),
        before: replicas,
        after: replicas,
        isEmptied: z
          .boolean()
          .meta({ description: 'True if all replicas of the keyspace are lost. The keyspace then continues empty.' }),
        readLevel: loweredLevel,
        writeLevel: loweredLevel,
      }),
    )
    .readonly()
    .meta({ description: 'The keyspaces whose replicas change.' }),
  dataLoss: z.string().optional().meta({ description: 'Why the removal needs `accept-data-loss`, if it does.' }),
});

export const planSchema = z
  .object({
    epoch: count,
    state: z.enum(['still', 'moving', 'paused']),
    partitions: count.optional().meta({ description: 'The current number of partitions.' }),
    split: z.object({ from: count, to: count }).optional().meta({
      description: 'In the dry run of a join: the numbers of partitions, if they split before the replicas move.',
    }),
    copies: z
      .object({
        left: count.meta({ description: 'The replicas that have yet to move.' }),
        moved: count,
        ideal: count.meta({ description: 'At least this many replicas must move for each node to have its share.' }),
      })
      .meta({ description: 'Replicas of partitions, over all keyspaces.' }),
    bytesLeft: count.optional().meta({
      description: "An estimate from the size of the answering node's replicas. Absent if that node has no replicas.",
    }),
    secondsLeft: count.optional().meta({
      description: 'An estimate from the duration of earlier moves. Absent before the first move, and while paused.',
    }),
    members: z.array(
      z.object({
        name: z.string(),
        isLeaving: z.boolean(),
        shareBefore: share.meta({ description: "The node's share of all replicas of the oldest keyspace, 0 to 1." }),
        shareAfter: share,
      }),
    ),
    waitingFor: z.array(z.string()).meta({
      description: 'Names of nodes that take part in a move and do not answer.',
    }),
    stalled: z.object({ seconds: count, because: z.string() }).optional().meta({
      description: 'For how long no step has begun or ended, and why. Absent for the first 30 s, and while paused.',
    }),
    waitingForRoom: z
      .object({ names: z.array(z.string()).readonly(), because: z.string() })
      .optional()
      .meta({
        description: 'Nodes that receive no replicas until their disks have space again.',
      }),
    room: z
      .object({ unchecked: z.array(z.string()).readonly() })
      .optional()
      .meta({
        description:
          'In a dry run that fits: `unchecked` names the nodes that get data and did not report their free space.',
      }),
    centreRemoval: centreRemovalSchema.optional().meta({ description: 'In the dry run of `removeDataCentre`.' }),
  })
  .meta({ description: 'Which replicas move, or would move.' });

export type PlanView = z.input<typeof planSchema>;

export function viewPlan({ members, waitingFor, ...plan }: MovePlan, { state }: ClusterNode['topology']): PlanView {
  return {
    ...plan,
    partitions: state.partitions,
    members: members.map((member) => ({ ...member })),
    waitingFor: [...waitingFor],
  };
}

const names = z.array(z.string().nullable());

export const ringSchema = z.object({
  epoch: count,
  keyspace: z.string(),
  partitions: z
    .array(
      z.object({
        owners: names.meta({
          description:
            'Names of the nodes that serve reads and writes of the partition. `null` stands for a lost node.',
        }),
        goal: names
          .optional()
          .meta({ description: 'The future owners of the partition, if its replicas have yet to move.' }),
        step: z
          .object({
            kind: z.enum(['relieve', 'fill', 'drop']),
            phase: z.enum(['copying', 'handing-over']),
            from: z.string().optional(),
            to: z.string().optional(),
          })
          .optional()
          .meta({ description: 'The current step. Absent while the move is queued.' }),
      }),
    )
    .meta({ description: 'The partitions, ordered by number.' }),
});

export type RingView = z.input<typeof ringSchema>;
