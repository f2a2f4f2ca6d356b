/**
 * Starts a write in a last-write-wins keyspace, and counts its outcome. Usually this is a single {@link PlainWrite}, or a part
 * of a page (page-write.ts).
 *
 * At a per-data-centre level the write first runs in one data centre alone, so a rejected write is stored nowhere.
 * Otherwise it then goes to the other data centres. Only `each-quorum` waits for them.
 */
import { majority, newerOf, noRepairs, type Receipt, type Version } from '@kv/quorum';
import { countAnswer, writeCounters } from '../../base/count-requests.ts';
import { partitioningOf } from '../../base/partitioning.ts';
import { valueBytesIn } from '../../base/record.ts';
import type { PutResult } from '../../base/requests.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { RequestContext } from '../request/request-driver.ts';
import { knownKeyspace, maxAnswers, type PartitionPlans, type RequestPlan } from '../request/request-plan.ts';
import { type KeyWrite, mayShareWrite } from './page-write.ts';
import { PlainWrite, unknownIfRejected, type WrittenRecord } from './plain-write.ts';
import type { QuorumGroups } from './quorum-groups.ts';

export function startWrite(
  dependencies: CoordinatorDependencies,
  { plans, pages }: { readonly plans: PartitionPlans; readonly pages: QuorumGroups<KeyWrite> },
  { requestContext, write }: { readonly requestContext: RequestContext<RequestPlan>; readonly write: WrittenRecord },
  done: (result: PutResult) => void,
): void {
  const finish = (result: PutResult): void => {
    const { plan, startedAt, origin: timing } = requestContext;
    const request = {
      recordKey: plan.recordKey,
      valueBytes: valueBytesIn(write.record),
      receipt: result.receipt,
      timing,
    };
    countAnswer(dependencies, writeCounters[result.outcome], dependencies.clock.monotonicMs() - startedAt, request);
    done(result);
  };
  if (mayShareWrite(requestContext)) {
    const bytes = requestContext.plan.recordKey.key.length + write.record.value.length;
    return pages.add({ context: requestContext, write, done: finish }, bytes);
  }
  const first: PlainWrite = new PlainWrite(dependencies, requestContext, write, (result) => {
    const { others = [], inEach = false, keyspace } = first.plan;
    const isKnown = dependencies.topology().keyspaceById(keyspace.id) !== undefined;
    if (others.length === 0 || !isKnown || result.outcome === 'rejected') return finish(result);
    const contextIn = (centre: string): RequestContext<RequestPlan> => {
      const planAgain = (): RequestPlan => planIn(centre, first.plan, plans, dependencies);
      return { ...requestContext, plan: planAgain(), planAgain, refused: undefined };
    };
    if (!inEach) {
      for (const centre of others) writeInBackground(dependencies, contextIn(centre), write);
      return finish(result);
    }
    const results = [result];
    const onRemoteResult = (other: PutResult): void => {
      if (results.push(unknownIfRejected(other)) > others.length) finish(combineResults(results));
    };
    for (const centre of others) new PlainWrite(dependencies, contextIn(centre), write, onRemoteResult).start();
  });
  first.start();
}

class BackgroundWrite extends PlainWrite {
  protected override readonly isAwaited = false;
}

/** Sends the write to another data centre once the link has capacity. If the link stays full, this node stores hints instead. */
function writeInBackground(
  dependencies: CoordinatorDependencies,
  context: RequestContext<RequestPlan>,
  write: WrittenRecord,
): void {
  const { clock, links, options, self } = dependencies;
  const { plan } = context;
  const start = (planned: RequestPlan, done: (result: PutResult) => void): void => {
    // Uses a new deadline. The client's may be shorter than the round trip, and the write would then be sent again as a
    // hint.
    const startedAt = clock.monotonicMs();
    const deadline = Math.max(context.deadline, startedAt + options.requestTimeoutMs);
    new BackgroundWrite(dependencies, { ...context, plan: planned, startedAt, deadline }, write, done).start();
  };
  const to = plan.replicas.find((owner) => plan.down?.includes(owner) !== true);
  if (to === undefined) return start(plan, () => undefined);
  links.gateTo(to).write({
    to,
    bytes: plan.recordKey.key.length + write.record.value.length,
    send: (ended) => start(plan, ({ outcome, receipt }) => ended(outcome !== 'unknown' && receipt.mode === 'strict')),
    skip: () => start({ ...plan, down: plan.replicas, fallbacks: [self] }, () => undefined),
  });
}

/** Plans the write for the owners in one other data centre. @throws RequestError UNKNOWN_KEYSPACE */
function planIn(
  centre: string,
  plan: RequestPlan,
  plans: PartitionPlans,
  { self, topology }: Pick<CoordinatorDependencies, 'self' | 'topology'>,
): RequestPlan {
  const keyspace = knownKeyspace(topology(), plan.keyspace.id);
  const recordKey = partitioningOf(topology().state).renumbered(plan.recordKey);
  const owners = plans.of(keyspace, recordKey.partition, centre);
  const remote = { ...plan, ...owners, keyspace, recordKey, others: [] };
  if (plan.inEach === true) return { ...remote, needed: majority(owners.replicas.length) };
  // The client does not wait for this write. If the data centre is unreachable, this member stores the hints.
  return { ...remote, needed: 1, sloppy: true, fallbacks: [...(owners.fallbacks ?? []), self] };
}

/** Combines the results of all data centres for an `each-quorum` write. */
function combineResults(results: readonly PutResult[]): PutResult {
  const [first] = results as [PutResult];
  const missing = results.find(({ outcome }) => outcome === 'unknown');
  const winner = results.reduce((newest: Version | undefined, each) => newerOf(newest, each.winner), undefined);
  const receipts = results.map(({ receipt }) => receipt);
  const sum = (count: (receipt: Receipt) => number): number => receipts.reduce((all, each) => all + count(each), 0);
  return {
    outcome: missing !== undefined ? 'unknown' : winner === undefined ? 'applied' : 'superseded',
    version: first.version,
    ...(missing === undefined && winner !== undefined && { winner }),
    certain: results.every(({ certain }) => certain),
    ...(missing?.reason !== undefined && { reason: missing.reason }),
    receipt: {
      mode: receipts.some(({ mode }) => mode === 'sloppy') ? 'sloppy' : 'strict',
      epoch: first.receipt.epoch,
      needed: sum(({ needed }) => needed),
      got: sum(({ got, needed }) => Math.min(got, needed)),
      replicas: receipts.flatMap(({ replicas }) => replicas).slice(0, maxAnswers),
      repairs: noRepairs,
    },
  };
}
