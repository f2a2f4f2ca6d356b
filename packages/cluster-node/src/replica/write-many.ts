/** Serves the writes of many keys in one message. Each record is served as a `replica-write`, and the engine logs them together. */
import type { Message } from '@kv/wire';
import type { RecordOutcome, ReplicaWriteMany } from '@kv/wire/internal';
import type { Handler, InboundRequest, Reply } from '../cluster/calls/handler.ts';
import type { PlacedTopology } from '../cluster/topology/topology.ts';

export interface WriteManyParts {
  readonly server: { serve(request: InboundRequest, reply: Reply): void };
  readonly topology: () => PlacedTopology;
}

const applied: RecordOutcome = { outcome: 'applied' };

export function writeManyHandler(parts: WriteManyParts): Handler<ReplicaWriteMany> {
  return {
    serve({ records }, _target, reply, { from, keyspaceId, epoch, deadline, origin, isRepair }) {
      const topology = parts.topology();
      const outcomes = records.map(() => applied);
      // One more than the records, so that a message without records is answered too.
      let pending = records.length + 1;
      const countDown = (): void => {
        if ((pending -= 1) === 0) reply({ type: 'replica-write-many-reply', outcomes });
      };
      for (const [index, { key, meta, value }] of records.entries()) {
        const message = { type: 'replica-write', partition: topology.partitionOf(key), key, meta, value } as const;
        parts.server.serve({ from, keyspaceId, epoch, message, deadline, origin, isRepair }, (answer) => {
          outcomes[index] = outcomeOf(answer);
          countDown();
        });
      }
      countDown();
    },
  };
}

function outcomeOf(answer: Message): RecordOutcome {
  if (answer.type === 'error') return { outcome: 'error', code: answer.code };
  if (answer.type !== 'replica-write-reply') throw new TypeError(`a write was answered with ${answer.type}`);
  return answer.outcome === 'applied' ? applied : { outcome: 'superseded', version: answer.version };
}
