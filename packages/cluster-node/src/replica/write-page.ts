/** Stores a page of a restore that a node of 0.12.0 coordinates. Each record is an ordinary write, so hash trees, journals and change logs see it. */
import { type Message, type Refusal, versionOfMeta } from '@kv/wire';
import type { ReplicaPage } from '@kv/wire/internal';
import { refusal } from '../base/refusals.ts';
import { atOwner, type Handler, type InboundRequest, type Requirements } from '../cluster/calls/handler.ts';
import type { Replica } from './replica.ts';
import { refusalOf, type RequestCheckParts } from './request-checks.ts';

const requires: Requirements = { ...atOwner, kinds: ['plain'], otherwise: 'WRONG_MODE', needsIntact: true };
const noRecords = refusal('MALFORMED', 'a page must have at least one record');
const otherPartition = refusal('NOT_AN_OWNER', 'the keys of the page are not in one partition');
/** The answer if only some records have failed. The error code of those records would wrongly claim that nothing was stored. */
const partlyStored = refusal('PARTLY_STORED', 'this node has stored only a part of the page');

export function writePageHandler(parts: RequestCheckParts & { readonly replica: Replica }): Handler<ReplicaPage> {
  return {
    requires,
    serve({ records }, target, reply, request) {
      const [first] = records;
      if (first === undefined) return reply(noRecords);
      const refused = refusalOfRecords(parts, request, records, target.partition);
      if (refused !== undefined) return reply(refused);
      let pending = records.length;
      const failures: Refusal[] = [];
      const ended = (answer: Message): void => {
        if (answer.type === 'error') failures.push(answer);
        if ((pending -= 1) > 0) return;
        const [failure] = failures;
        if (failure !== undefined) return reply(failures.length === records.length ? failure : partlyStored);
        reply({ type: 'replica-write-reply', outcome: 'applied', version: versionOfMeta(first.meta) });
      };
      const failed = (code: string): void => ended(refusal(code));
      for (const record of records) parts.replica.write({ ...target, key: record.key }, record, ended, failed);
    },
  };
}

function refusalOfRecords(
  parts: RequestCheckParts,
  request: InboundRequest,
  records: ReplicaPage['records'],
  partition: number,
): Refusal | undefined {
  for (const { key, meta, value } of records) {
    // The partition may have split since the page was planned, even if this member planned it.
    if (parts.topology().partitionOf(key) !== partition) return otherPartition;
    const message = { type: 'replica-write', partition, key, meta, value } as const;
    const refused = refusalOf(parts, { ...request, message }, requires);
    if (refused !== undefined) return refused;
  }
  return undefined;
}
