/**
 * Lets a node in the client's own process answer a get without a link. Only a result counts. After anything else the request takes the usual
 * way, which has all rules for retries and errors.
 */
import type { Message } from '@kv/wire';
import { type CallContext, within } from './call-context.ts';
import type { Request } from './request.ts';
import { headStartMs, type RequestDriverDependencies, runRequest } from './request-driver.ts';

/** As {@link runRequest}, for any request. */
export function runDirectlyIfPossible<Result>(
  dependencies: RequestDriverDependencies,
  request: Request<Result>,
  call: CallContext,
): Promise<Result> {
  const { ports, clock, topology } = dependencies;
  const { to } = request;
  const message = ports.getDirectly && request.kind === 'read' ? request.message() : undefined;
  if (message?.type !== 'get' || call.signal?.aborted === true) return runRequest(dependencies, request, call);
  const beganAt = ports.clock.monotonicMs();
  const leftMs = call.deadline - beganAt;
  const header = { keyspaceId: to.keyspaceId, epoch: to.epoch, deadlineMs: Math.floor(leftMs - headStartMs(leftMs)) };
  const answer = header.deadlineMs > 0 ? ports.getDirectly?.(header, message) : undefined;
  if (answer === undefined) return runRequest(dependencies, request, call);
  const [address = ''] = to.replicas;
  call.trail?.tried(topology().nameAt(address) ?? address);
  call.trail?.away(1, beganAt);
  const settle = (reply: Message | undefined): Promise<Result> => {
    call.trail?.away(-1, ports.clock.monotonicMs());
    const verdict = reply && request.judge(reply, to.nameOf);
    if (verdict?.type !== 'settled') return runRequest(dependencies, request, call);
    if (verdict.observed !== undefined) clock.observed(verdict.observed);
    return Promise.resolve(verdict.result);
  };
  if (!('then' in answer)) return settle(answer);
  return within(call, ports, { waited: answer, question: 'to a get' }).then(settle, () => settle(undefined));
}
