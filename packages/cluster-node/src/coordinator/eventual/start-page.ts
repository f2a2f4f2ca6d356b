/** Starts the writes of a page of a restore, and counts each of its records as a write. */
import type { ReplicaPageRecord } from '@kv/wire/internal';
import { countAnswer, writeCounters } from '../../base/count-requests.ts';
import type { RequestError } from '../../base/errors.ts';
import { valueBytesIn } from '../../base/record.ts';
import type { PutResult } from '../../base/requests.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { RequestContext } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import { allEnded, PageWrite, type WrittenPage } from './page-write.ts';

/** A client with an old topology or none may put several partitions into one page. Each partition gets its own write. */
export function startPage(
  dependencies: CoordinatorDependencies,
  requestContext: RequestContext<RequestPlan>,
  page: WrittenPage,
  done: (result: PutResult) => void,
  refused: (error: RequestError) => void,
): void {
  const { clock, topology } = dependencies;
  const { keyspaceId, startedAt, origin: timing } = requestContext;
  const byPartition = new Map<number, [ReplicaPageRecord, ...ReplicaPageRecord[]]>();
  for (const record of page.records) {
    const partition = topology().partitionOf(record.key);
    if (byPartition.get(partition)?.push(record) === undefined) byPartition.set(partition, [record]);
  }
  const ended = allEnded(byPartition.size, done, refused);
  for (const [partition, records] of byPartition) {
    const count = (result: PutResult): void => {
      const { outcome, receipt } = result;
      const tookMs = clock.monotonicMs() - startedAt;
      for (const record of records) {
        const recordKey = { partition, keyspaceId, key: record.key };
        const request = { recordKey, valueBytes: valueBytesIn(record), receipt, timing };
        countAnswer(dependencies, writeCounters[outcome], tookMs, request);
      }
      ended.done(result);
    };
    const context = { ...requestContext, plan: page.planOf(records[0].key), refused: ended.refused };
    new PageWrite(dependencies, context, { ...page, records }, count).start();
  }
}
