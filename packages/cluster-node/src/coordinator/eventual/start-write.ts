/**
 * Makes a write of a keyspace where the last write wins. At a level by data centre it is made in one data centre first, as if there were no
 * other. What is refused there is nowhere; the rest goes on to the others, and only `each-quorum` waits for them.
 */
import { majority, newerOf, noRepairs, type Receipt, type Version } from '@kv/quorum';
import { countRequest, writeCounters } from '../../base/count-requests.ts';
import type { PutResult } from '../../base/requests.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { RequestContext } from '../request/request-driver.ts';
import { knownKeyspace, maxAnswers, type PartitionPlans, type RequestPlan } from '../request/request-plan.ts';
import { PlainWrite, unknownIfRejected, type WrittenRecord } from './plain-write.ts';

export function startWrite(
  dependencies: CoordinatorDependencies,
  plans: PartitionPlans,
  { requestContext, write }: { readonly requestContext: RequestContext<RequestPlan>; readonly write: WrittenRecord },
  done: (result: PutResult) => void,
): void {
  const told = (result: PutResult): void => {
    countRequest(
      dependencies,
      writeCounters[result.outcome],
      dependencies.clock.monotonicMs() - requestContext.startedAt,
    );
    done(result);
  };
  const first: PlainWrite = new PlainWrite(dependencies, requestContext, write, (result) => {
    const { others = [], inEach = false, keyspace } = first.plan;
    const isKnown = dependencies.topology().keyspaceById(keyspace.id) !== undefined;
    if (others.length === 0 || !isKnown || result.outcome === 'rejected') return told(result);
    const results = [result];
    const heard = (other: PutResult): void => {
      results.push(unknownIfRejected(other));
      if (inEach && results.length > others.length) told(together(results));
    };
    for (const centre of others) {
      const planAgain = (): RequestPlan => planIn(centre, first.plan, plans, dependencies);
      const there = { ...requestContext, plan: planAgain(), planAgain, refused: undefined };
      new PlainWrite(dependencies, there, write, heard).start();
    }
    if (!inEach) told(result);
  });
  first.start();
}

/** @throws RequestError UNKNOWN_KEYSPACE */
function planIn(
  centre: string,
  plan: RequestPlan,
  plans: PartitionPlans,
  { self, topology }: Pick<CoordinatorDependencies, 'self' | 'topology'>,
): RequestPlan {
  const keyspace = knownKeyspace(topology(), plan.keyspace.id);
  const owners = plans.of(keyspace, plan.place.partition, centre);
  const there = { ...plan, ...owners, keyspace, others: [] };
  if (plan.inEach === true) return { ...there, needed: majority(owners.replicas.length) };
  // Nobody waits for an answer. If the data centre is cut off, this member keeps the write for it.
  return { ...there, needed: 1, sloppy: true, fallbacks: [...(owners.fallbacks ?? []), self] };
}

/** What became of a write that each data centre has to have. */
function together(results: readonly PutResult[]): PutResult {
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
