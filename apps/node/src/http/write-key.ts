/** Writes a key, in whatever kind of keyspace: in a strong one each write is a change. */
import type { IncomingMessage } from 'node:http';
import type { ChangeRequest, ChangeResult, ClusterNode, PutResult } from '@kv/cluster-node';
import { changeHeaders } from './change-answers.ts';
import { type ChangeCondition, readCondition, refuseCondition } from './conditions.ts';
import { type NameOf, writeHeaders } from './key-answers.ts';
import type { KeyRequest } from './key-request.ts';
import { Problem } from './problem-details.ts';

export interface KeyWrite {
  readonly request: KeyRequest;
  /** Undefined: the keyspace is not strong. It is decided once, for a write must not lose its condition if that changes. */
  readonly condition: ChangeCondition | undefined;
  readonly to: Exclude<ChangeRequest['to'], { readonly type: 'add' }>;
}

/** The headers of the answer. @throws Problem, also where the write may have been made */
export async function writeKey(
  coordinator: Pick<ClusterNode, 'put' | 'delete' | 'change'>,
  { request, condition, to }: KeyWrite,
  nameOf: NameOf,
): Promise<Record<string, string>> {
  const { keyspace, key, level, sloppy, timeoutMs, replicas: w, context } = request;
  if (condition !== undefined) {
    const change = { keyspace, key, level, sloppy, timeoutMs, condition, to };
    const result = await new Promise<ChangeResult>((resolve, reject) => coordinator.change(change, resolve, reject));
    return changeHeaders(result, to.type, nameOf);
  }
  const result = await new Promise<PutResult>((resolve, reject) => {
    if (to.type === 'delete')
      return coordinator.delete({ keyspace, key, level, sloppy, timeoutMs, w, context }, resolve, reject);
    const { value, contentType, ttlMs } = to;
    coordinator.put(
      { keyspace, key, level, sloppy, timeoutMs, w, context, value, contentType, ttlMs },
      resolve,
      reject,
    );
  });
  return writeHeaders(result, to.type, nameOf);
}

/** The condition of a write, before its body is read. @throws Problem for what its keyspace cannot do */
export function conditionOf(
  incoming: IncomingMessage,
  coordinator: Pick<ClusterNode, 'topology'>,
  request: KeyRequest,
): ChangeCondition | undefined {
  if (isStrong(coordinator, request)) return readCondition(incoming);
  if (coordinator.topology.keyspace(request.keyspace) !== undefined) refuseCondition(incoming, request.keyspace);
  return undefined;
}

/** @throws Problem NOT_SUPPORTED for a write that a strong keyspace cannot make */
export function isStrong(
  { topology }: Pick<ClusterNode, 'topology'>,
  { keyspace, replicas, context }: KeyRequest,
): boolean {
  if (topology.keyspace(keyspace)?.mode !== 'strong') return false;
  if (replicas !== undefined) {
    const detail = `keyspace ${keyspace} is strong: a majority of its owners always answers, got w=${replicas}`;
    throw new Problem('NOT_SUPPORTED', detail);
  }
  if (context === undefined) return true;
  throw new Problem('NOT_SUPPORTED', `keyspace ${keyspace} has no siblings, so a write cannot have a context`);
}
