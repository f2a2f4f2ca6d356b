/** Serves the reads, writes, votes and scans that coordinators send to an owner. */
import type { RegisterValue, ReplicaReadReply } from '@kv/wire';
import type { Uses } from '../base/basics.ts';
import { partitioningOf } from '../base/partitioning.ts';
import { isRecordMeta } from '../base/record.ts';
import { refusal } from '../base/refusals.ts';
import { atOwner, type Reply, type Requirements } from '../cluster/calls/handler.ts';
import type { Service } from '../cluster/service.ts';
import type { TopologyStore } from '../cluster/topology/topology-store.ts';
import type { AcceptorStore } from './acceptor-store.ts';
import { dotActorRecord } from './dot-actor.ts';
import { queryManyHandler } from './query-many.ts';
import type { PurgeCandidates } from './ranges/purge-candidates.ts';
import type { IncomingRanges } from './ranges/incoming-ranges.ts';
import type { EraserParts } from './ranges/leftovers.ts';
import type { Watermarks } from './ranges/watermarks.ts';
import { readManyHandler } from './read-many.ts';
import type { Replica } from './replica.ts';
import { replyWithRead } from './reply-with-read.ts';
import { refusalOf } from './request-checks.ts';
import { type ScanHandlerParts, scanHandlers } from './scan-handlers.ts';
import { writeManyHandler, type WriteManyParts } from './write-many.ts';
import { writePageHandler } from './write-page.ts';

interface ReplicaServiceParts extends EraserParts, ScanHandlerParts, WriteManyParts, Uses<'dotActor'> {
  readonly acceptors: AcceptorStore;
  readonly deletions: PurgeCandidates;
  readonly expiries: PurgeCandidates;
  readonly replica: Replica;
  readonly incomingRanges: IncomingRanges;
  readonly store: TopologyStore;
  readonly watermarks: Watermarks;
}

const eventual: Requirements = { ...atOwner, kinds: ['plain', 'siblings'], otherwise: 'WRONG_MODE' };
const strong: Requirements = { ...atOwner, kinds: ['strong'], otherwise: 'WRONG_MODE' };
const intactEventual: Requirements = { ...eventual, needsIntact: true };
const intactStrong: Requirements = { ...strong, needsIntact: true };

export function replicaService(parts: ReplicaServiceParts): Service {
  const {
    acceptors,
    deletions,
    dotActor,
    expiries,
    losses,
    replica,
    incomingRanges,
    store,
    topology,
    trees,
    watermarks,
  } = parts;
  let partitioning = partitioningOf(topology().state);
  return {
    handlers: {
      'replica-write': {
        requires: intactEventual,
        serve(message, recordKey, reply) {
          if (message.background === true) replica.hintsReceived += 1;
          replica.write(recordKey, message, reply, refusing(reply));
        },
      },
      'replica-write-many': writeManyHandler(parts),
      'replica-page': writePageHandler(parts),
      'repair-write': {
        requires: eventual,
        serve: (message, recordKey, reply) =>
          replica.write(recordKey, message, reply, refusing(reply), message.watermark),
      },
      'replica-read': {
        requires: intactEventual,
        returnsValues: true,
        serve({ want }, recordKey, reply, request) {
          replyWithRead(
            parts,
            () => replica.read(recordKey, want),
            reply,
            () => refusalOf(parts, request, intactEventual),
          );
        },
        isValidReply: isValidReadReply,
      },
      'replica-read-many': readManyHandler(parts),
      prepare: {
        requires: intactStrong,
        serve: (message, recordKey, reply) => acceptors.serve(recordKey, message, reply, refusing(reply)),
        isValidReply: (reply) => reply.outcome !== 'promised' || isReadable(reply.accepted?.value),
      },
      accept: {
        // An accept is served even if this node has lost the record: the proposer knows all accepted values, and a seal covers
        // the lost promises. The acceptor refuses only a conditional accept.
        requires: strong,
        serve: (message, recordKey, reply) => acceptors.serve(recordKey, message, reply, refusing(reply)),
      },
      'register-query': {
        requires: intactStrong,
        returnsValues: true,
        serve({ want }, recordKey, reply, request) {
          replyWithRead(
            parts,
            () => acceptors.query(recordKey, want, recordKey),
            reply,
            () => refusalOf(parts, request, intactStrong),
          );
        },
        isValidReply: (reply) => isReadable(reply.accepted?.value),
      },
      'register-query-many': queryManyHandler(parts, intactStrong),
      ...scanHandlers(parts),
    },
    tick: () => void incomingRanges.leftovers.eraseAll(parts, () => store.hasStored(store.current.epoch)),
    onTopology(current, changed) {
      const { splits } = partitioning;
      partitioning = partitioningOf(current.state);
      if (partitioning.splits !== splits) {
        // Building the new trees notes the deletions again.
        deletions.split(() => []);
        expiries.split((range) => partitioning.partsOf(range, splits));
        losses.follow(current);
      }
      trees.onTopology(current, changed);
      watermarks.follow(current);
    },
    ownRecords: () => [...watermarks.ownRecords(), ...incomingRanges.ownRecords(), dotActorRecord(dotActor)],
  };
}

export function isValidReadReply(reply: ReplicaReadReply): boolean {
  return reply.found === 'absent' || isRecordMeta(reply.meta);
}

function isReadable(accepted: RegisterValue | undefined): boolean {
  return accepted === undefined || isRecordMeta(accepted.meta);
}

function refusing(reply: Reply): (code: string) => void {
  return (code) => reply(refusal(code));
}
