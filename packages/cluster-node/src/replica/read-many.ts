/** Serves the reads of many keys in one message. Each key passes the checks of a `replica-read`. */
import type { MaybePromise } from '@kv/lsm-storage/core';
import type { HeldKey, Message, ReplicaReadMany, ReplicaReadReply } from '@kv/wire';
import { isRecordMeta } from '../base/record.ts';
import { atAnyMember, type Handler } from '../cluster/calls/handler.ts';
import type { Replica } from './replica.ts';
import { type ReadReplyParts, replyWithRead } from './reply-with-read.ts';
import type { RequestCheckParts } from './request-checks.ts';

export interface ReadManyParts extends ReadReplyParts, RequestCheckParts {
  readonly replica: Replica;
}

/** The most bytes of values in one reply. Further records are left out. */
const maxValueBytes = 1024 * 1024;
const noBytes = new Uint8Array(0);

export function readManyHandler(parts: ReadManyParts): Handler<ReplicaReadMany> {
  const { losses, ownership, replica, topology } = parts;
  return {
    requires: { ...atAnyMember, kinds: ['plain'], otherwise: 'WRONG_MODE' },
    returnsValues: true,
    serve({ keys, want }, { keyspaceId, epoch = topology().epoch, deadlineMs, flow }, reply) {
      let bytes = 0;
      const readOne = (key: Uint8Array): MaybePromise<HeldKey | undefined> => {
        const partition = topology().partitionOf(key);
        const recordKey = { partition, keyspaceId, key, epoch, deadlineMs, flow, background: false, latest: true };
        const isServed = (): boolean =>
          ownership.refusal(recordKey, epoch) === undefined && ownership.owns(recordKey) && !losses.covers(recordKey);
        const held = (read: ReplicaReadReply): HeldKey | undefined => {
          if (read.found === 'absent') return undefined;
          const value = read.found === 'value' ? read.value : noBytes;
          bytes += value.length;
          return bytes > maxValueBytes ? undefined : { meta: read.meta, value };
        };
        if (bytes > maxValueBytes || !isServed()) return undefined;
        const read = replica.read(recordKey, want);
        // The range may be handed over while the read waits for the disk.
        return read instanceof Promise ? read.then((late) => (isServed() ? held(late) : undefined)) : held(read);
      };
      // Turns a thrown error into a rejection. Otherwise the rejections of the earlier reads would stay unhandled.
      const readOrReject = (key: Uint8Array): MaybePromise<HeldKey | undefined> => {
        try {
          return readOne(key);
        } catch (error) {
          if (!(error instanceof Error)) throw error;
          return Promise.reject(error);
        }
      };
      const readAll = (): MaybePromise<Message> => {
        const reads = keys.map(readOrReject);
        const hasToWait = reads.some((read) => read instanceof Promise);
        return hasToWait
          ? Promise.all(reads.map(async (read) => read)).then(replyOf)
          : replyOf(reads as (HeldKey | undefined)[]);
      };
      replyWithRead(parts, readAll, reply);
    },
    isValidReply: ({ records }) => records.every((record) => record === undefined || isRecordMeta(record.meta)),
  };
}

function replyOf(records: readonly (HeldKey | undefined)[]): Message {
  return { type: 'replica-read-many-reply', records };
}
