/** The schema of `GET /v1/cluster/status`, and the conversion of a member's status to it. */
import type { NodeStatus } from '@kv/cluster-node';
import { consistencyLevels } from '@kv/quorum';
import { z } from 'zod';
import { scrubStatusSchema } from './disk-routes.ts';
import { erasureSchema } from './erasure-routes.ts';
import { healingSchema } from './maintenance-routes.ts';
import { healthSchema } from './member-health.ts';
import { scalingSchema, withoutHotSpot } from './scaling-route.ts';

const count = z.number().int().nonnegative();

const lostDomainSchema = z.object({
  data: z.boolean().meta({ description: 'Every key still has a replica.' }),
  availability: z.boolean().meta({ description: "A majority of every key's replicas still answers." }),
  voters: z.boolean().meta({ description: 'A majority of the voters still answers.' }),
});

const dataCentreSchema = z.object({
  name: z.string(),
  reachable: z.boolean().meta({ description: 'True if at least one of its nodes is alive.' }),
  waitingWrites: count.meta({ description: 'Writes that the nodes which are not down keep as hints for it.' }),
  oldestWaitingMs: count.optional().meta({ description: 'The age of the oldest of these writes.' }),
  completeUntil: z.number().int().optional().meta({
    description:
      'Its replicas hold all writes that were acknowledged before this moment, in milliseconds since 1970. Absent: not known.',
  }),
  behind: z.boolean().meta({ description: 'True if it is unreachable, or known to lack writes.' }),
  witness: z.literal(true).optional().meta({ description: 'Its nodes are there only to vote.' }),
  missingKeyspaces: z
    .array(z.string())
    .readonly()
    .optional()
    .meta({ description: 'The keyspaces without replicas in it. Absent for a witness.' }),
});

const memberSchema = z.object({
  id: z.string(),
  name: z.string(),
  address: z.string(),
  state: z.enum(['alive', 'suspect', 'down']).meta({ description: "The answering node's opinion." }),
  health: healthSchema.optional().meta({ description: 'Its own judgement. Absent if it is unresponsive.' }),
  share: z.number().meta({ description: 'Its part of all replicas of the oldest keyspace, 0 to 1.' }),
  copies: count.meta({ description: 'Replicas of partitions that it holds for this keyspace.' }),
  weight: z.number(),
  voter: z.boolean().meta({ description: 'True for a node that votes on the topology.' }),
  change: z
    .enum(['joining', 'leaving'])
    .optional()
    .meta({ description: 'While it waits for its first share of the replicas, or gives them all away.' }),
  rack: z.string().optional(),
  dataCentre: z.string().optional(),
  generation: count.optional().meta({ description: 'Raised at every start; absent when it was not heard yet.' }),
  indirect: z.literal(true).optional().meta({ description: 'The answering node has heard of it only through others.' }),
});

const handBackSchema = z.object({
  member: z.string().meta({ description: 'Name of the node on whose server the directory is.' }),
  folder: z.string(),
  state: z
    .enum(['running', 'complete', 'incomplete'])
    .meta({ description: 'The directory is safe to delete only if the hand-back is `complete`.' }),
  merged: count.meta({ description: 'Keys that were sent to owners which lacked them.' }),
  unmerged: count.meta({ description: 'Keys that the cluster no longer accepts.' }),
  postponed: count
    .optional()
    .meta({ description: 'Keys that wait for a retry, because too few owners accepted them.' }),
  unreadable: z.string().optional().meta({ description: 'Why a part of the directory could not be read.' }),
});

const storageSchema = z.object({
  state: z.enum(['open', 'poisoned', 'closed']),
  pendingEntries: count,
  memtables: count,
  memtableEntries: count,
  memtableBytes: count,
  runs: count,
  runFiles: count.optional(),
  runEntries: count,
  runBytes: count,
  runsPerTier: z.array(count),
  valueFiles: count,
  valueBytes: count,
  garbageBytes: count,
  reserveBytes: count,
  workingBytes: count.optional(),
  borrowedBytes: count.optional(),
  diskFull: z.boolean(),
  segments: count,
  segmentBytes: count,
  durableSequence: count,
  flushedSequence: count,
  cacheBytes: count,
  cacheHits: count,
  cacheMisses: count,
  readsInFlight: count,
  readsWaiting: count,
  diskReads: count,
  diskReadMs: z.number().nonnegative(),
  droppedReads: count,
  syncs: count,
  syncMs: z.number().nonnegative(),
  groups: count,
  givenBytes: count,
  loggedBytes: count,
  flushedBytes: count,
  compactedBytes: count,
  slowdowns: count,
  stops: count,
  stalledMs: z.number().nonnegative(),
  writeAmplification: z.number().nonnegative(),
  spaceAmplification: z.number().nonnegative(),
  compactionUnderWay: z
    .object({
      stage: z.string(),
      reason: z.string(),
      inputs: count,
      bytesRead: count,
      bytesTotal: count,
      bytesWritten: count,
    })
    .optional(),
  flushes: count,
  compactions: count,
  compactionFailure: z.string().optional(),
});

export const keyspaceSchema = z.object({
  id: count,
  name: z.string(),
  replicas: count.meta({
    description: 'N: distinct servers that hold each key. A lower number shows once the other replicas are given up.',
  }),
  dataCentres: z
    .record(z.string(), count)
    .optional()
    .meta({ description: 'How many of them are in each data centre; absent: wherever the racks say.' }),
  mode: z.enum(['eventual', 'strong']),
  conflict: z.enum(['last-write-wins', 'siblings']),
  sloppy: z.boolean().meta({ description: 'If true, fallbacks may count in place of owners that are down.' }),
  readLevel: z.enum(consistencyLevels),
  writeLevel: z.enum(consistencyLevels),
  ttlMs: count.optional().meta({ description: 'Default time to live of values, in milliseconds.' }),
  compressed: z.boolean(),
  changesKeptMs: count
    .optional()
    .meta({ description: 'How long it keeps its changes for watchers of prefixes; absent: not at all.' }),
  since: count.meta({ description: 'The epoch of its last change.' }),
});

export const statusSchema = z.object({
  clusterId: z.string(),
  founding: z.string().meta({
    description:
      'A UUID that changes when the cluster is bootstrapped anew on empty directories. All zero if its initial nodes drew none.',
  }),
  id: z.string(),
  name: z.string(),
  address: z.string(),
  generation: count,
  epoch: count,
  partitions: count,
  ready: z.boolean().meta({ description: 'True if the answering node serves requests.' }),
  health: healthSchema.optional().meta({ description: "The answering node's judgement of itself." }),
  insecure: z
    .literal(true)
    .optional()
    .meta({ description: 'Anyone who reaches the answering node may do everything: it was started with --insecure.' }),
  healingOff: z.string().optional().meta({ description: 'Why the answering node ignores its `--heal-after`.' }),
  certificateExpires: z.iso.datetime().optional().meta({
    description:
      "When the answering node's certificate or an authority above it expires; absent: it does not speak TLS.",
  }),
  expiring: z
    .array(
      z.object({
        kind: z.enum(['token', 'client-certificate']),
        name: z.string(),
        id: z.string().optional(),
        expires: z.iso.datetime(),
      }),
    )
    .optional()
    .meta({
      description: 'Tokens that expire soon, and such certificates that clients have shown to the answering node.',
    }),
  clockAheadMs: z.number().meta({ description: 'How far its timestamps are ahead of its wall clock.' }),
  clockCorrectionMs: z.number().meta({
    description: 'How far its corrected clock is ahead of its wall clock.',
  }),
  clockOffsets: z
    .array(
      z.object({
        member: z.string().meta({ description: 'Name of the node.' }),
        offsetMs: z.number().meta({ description: "How far its wall clock is ahead of the answering node's." }),
        errorMs: z.number().nonnegative().meta({ description: 'The offset is accurate to within this time.' }),
        ageMs: z.number().nonnegative().meta({ description: 'Since it was heard.' }),
      }),
    )
    .meta({ description: 'One entry for each node whose clock is known.' }),
  members: z.array(memberSchema),
  brokenLinks: z
    .array(z.object({ from: z.string(), to: z.string(), cause: z.enum(['unreachable', 'large-frames']) }))
    .readonly()
    .optional()
    .meta({ description: 'The pairs of running nodes that cannot talk, by name. Absent if there are none.' }),
  canLose: z
    .object({
      data: z.number().int().min(-1).meta({ description: 'Until some key has no replica left. -1: one has none now.' }),
      availability: z.number().int().min(-1).meta({
        description:
          "Until fewer than a majority of some key's replicas accept writes from one node. -1: fewer do now.",
      }),
      reads: z.number().int().min(-1).optional().meta({
        description: 'The same for reads, where full disks and broken links are ignored. Absent if it does not differ.',
      }),
      server: lostDomainSchema
        .extend({
          crowded: z
            .array(z.object({ host: z.string(), nodes: z.number(), leave: z.array(z.string()) }))
            .meta({ description: 'These servers, each with the nodes that must leave to mend it.' }),
          tooFew: z.literal(true).optional().meta({ description: 'The cluster first needs another server.' }),
        })
        .optional()
        .meta({
          description:
            'After the loss of any one server. Absent unless one of several servers has two replicas of a key.',
        }),
      rack: lostDomainSchema.optional().meta({ description: 'After the loss of any one rack. Absent: no racks.' }),
      dataCentre: lostDomainSchema.optional().meta({ description: 'The same for any one data centre.' }),
      unspread: z
        .array(z.object({ keyspace: z.string(), replicas: z.string() }))
        .optional()
        .meta({
          description:
            'Keyspaces that would lose keys with one data centre, each with the replicas that would mend it.',
        }),
    })
    .meta({ description: 'How many more nodes may be lost, whichever they are.' }),
  idleCores: z
    .array(z.object({ host: z.string(), cores: z.number(), nodes: z.array(z.string()), advised: z.number() }))
    .optional()
    .meta({
      description:
        'The servers that have cores for more nodes, each with its nodes and the advised number. Absent if there are none.',
    }),
  dataCentres: z
    .array(dataCentreSchema)
    .readonly()
    .optional()
    .meta({ description: 'Absent if the cluster has fewer than two.' }),
  keyspaces: z.array(keyspaceSchema),
  estimatedSizes: z
    .array(z.object({ keyspace: z.string(), keys: count, bytes: count }))
    .readonly()
    .optional()
    .meta({
      description:
        'The keys of each keyspace and the stored bytes of one replica, estimated from the ranges of this node.',
    }),
  storage: storageSchema,
  cutOffForMs: z
    .number()
    .nonnegative()
    .optional()
    .meta({
      description:
        'Milliseconds since it heard from a majority of the voters. It may not know which tokens were revoked since. ' +
        'Absent: it hears from them.',
    }),
  disk: z
    .object({ free: count, total: count })
    .optional()
    .meta({ description: 'Bytes of the disk that holds its data directory.' }),
  diskFullForMs: z.number().nonnegative().optional().meta({
    description: 'Milliseconds since it began to refuse writes because its disk is full; absent: it is not full.',
  }),
  repairDebt: z
    .object({
      partition: count,
      keyspaceId: count,
      peer: z.string().meta({ description: 'Name of the other owner.' }),
      ageMs: z.number().nonnegative(),
    })
    .optional()
    .meta({ description: 'The range whose last comparison with another owner is the oldest, and this owner.' }),
  caughtUp: z.boolean().meta({
    description: 'True if it serves, and has the writes that it missed while it was down, paused or cut off.',
  }),
  purgeDebt: z
    .object({
      partition: count,
      keyspaceId: count,
      member: z.string().meta({ description: 'Name of the node that holds it back.' }),
      reason: z.string().meta({
        description:
          'MEMBER_AWAY, HINTS_KEPT (it has hints from before the deletions), NOT_COMPARED (its replica still differs), or the code of its refusal.',
      }),
      ageMs: z.number().nonnegative(),
    })
    .optional()
    .meta({
      description:
        'The range that has been unable to purge its tombstones for the longest time, as far as the answering node knows.',
    }),
  lostRanges: count.meta({
    description: 'Ranges with corrupted data on its disk that are not restored from their other owners yet.',
  }),
  scrub: scrubStatusSchema.optional(),
  erasure: erasureSchema.optional(),
  waitingForRoom: z.array(z.string()).readonly().optional().meta({
    description: 'Names of the nodes that receive no replicas until their disks have space again.',
  }),
  hints: z
    .array(
      z.object({
        owner: z.string().meta({ description: 'Name of the node that they are for.' }),
        count: count.meta({ description: 'Kept here now.' }),
        bytes: count.meta({ description: 'Uncompressed, as they count towards the bound.' }),
        oldestAgeMs: z.number().nonnegative(),
        replayed: count.meta({ description: 'Handed over since the answering node started.' }),
        dropped: count.meta({
          description: 'Refused, or removed before the owner had them, since then.',
        }),
      }),
    )
    .meta({ description: 'The hints that the answering node keeps for each node.' }),
  requestBytes: count.meta({ description: 'Bytes that requests coordinated by the answering node hold.' }),
  work: z
    .object({
      processorDelayMs: count.meta({ description: 'How long work has recently waited for the CPU.' }),
      limit: count.meta({ description: 'The work from which new requests wait, in keys.' }),
      running: count.meta({ description: 'The work in progress, in keys.' }),
      waiting: count.meta({ description: 'Requests that wait to start.' }),
    })
    .optional()
    .meta({ description: 'The admission of requests at the answering node.' }),
  watchBytes: count.optional().meta({ description: 'Bytes that watches at the answering node hold.' }),
  watches: z
    .object({ keys: count, feeds: count })
    .optional()
    .meta({ description: 'The keys and prefixes that clients watch through the answering node.' }),
  healing: healingSchema.optional().meta({ description: 'Why nodes that are down have not been removed.' }),
  handBacks: z
    .array(handBackSchema)
    .readonly()
    .optional()
    .meta({ description: 'The directories that servers of the cluster still have of nodes that healing removed.' }),
  scaling: scalingSchema,
  counters: z.record(z.string(), count),
});

export type StatusView = z.input<typeof statusSchema>;

/** How the node is protected. Empty for a loopback node without a certificate. */
export type Protection = Pick<StatusView, 'insecure' | 'healingOff' | 'certificateExpires' | 'expiring'>;

export function viewStatus(status: NodeStatus, protection: Protection = {}): StatusView {
  const { compactionFailure, ...storage } = status.storage;
  const { purgeDebt, repairDebt, ...rest } = status;
  return {
    ...rest,
    ...protection,
    scaling: withoutHotSpot(status.scaling),
    members: [...status.members],
    keyspaces: [...status.keyspaces],
    storage: {
      ...storage,
      runsPerTier: [...storage.runsPerTier],
      ...(compactionFailure !== undefined && { compactionFailure: compactionFailure.message }),
    },
    ...(repairDebt !== undefined && { repairDebt: { ...repairDebt, peer: nameIn(status, repairDebt.peer) } }),
    ...(purgeDebt !== undefined && { purgeDebt: { ...purgeDebt, member: nameIn(status, purgeDebt.member) } }),
    clockOffsets: status.clockOffsets.map(({ member, ...offset }) => ({ member: nameIn(status, member), ...offset })),
    hints: status.hints.map(({ owner, ...hints }) => ({ owner: nameIn(status, owner), ...hints })),
    counters: { ...status.counters },
  };
}

function nameIn({ members }: NodeStatus, id: string): string {
  return members.find((member) => member.id === id)?.name ?? id;
}
