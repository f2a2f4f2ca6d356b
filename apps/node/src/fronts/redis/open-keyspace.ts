import type { Caller, ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import { keyspaceAction } from '@kv/cluster-node/internal';
import { ReplyError } from '@kv/resp';
import { redisKeyspaces } from '../../config/redis-options.ts';
import { ask, tryTimeoutMs as timeoutMs } from './retries.ts';

/**
 * Finds the keyspace of a database, and creates it if it is one of the default ones.
 * @param creates if false, a default keyspace may still be missing afterwards
 * @param caller for the audit log. It needs no right to administer the cluster
 * @throws ReplyError, RequestError
 */
export async function openKeyspace(
  { entrance, access }: Pick<ClusterNode, 'entrance' | 'access'>,
  name: string,
  creates: boolean,
  caller: Caller | undefined,
): Promise<void> {
  const refresh = (): Promise<void> =>
    ask((done, refused) => entrance.refresh(name, (refusal) => (refusal === undefined ? done() : refused(refusal))));
  if (!entrance.knows(name)) await refresh();
  if (!entrance.knows(name) && redisKeyspaces.includes(name)) {
    if (!creates) return;
    const change = { kind: 'create', name, settings: { mode: 'strong' } } as const;
    const result = await ask<TopologyChangeResult>((done) =>
      entrance.changeKeyspace(undefined, { change, timeoutMs }, done),
    );
    const { action, details } = keyspaceAction(change);
    const code = result.outcome === 'refused' ? result.error.code : undefined;
    if (caller !== undefined) access.note(caller, action, { details, outcome: result.outcome, code });
    // Another node may have created it at the same time.
    if (result.outcome === 'refused' && result.error.code !== 'KEYSPACE_EXISTS') throw result.error;
    if (!entrance.knows(name)) await refresh();
    if (!entrance.knows(name)) throw new ReplyError(`too few voters answered to create keyspace ${name}`, 'TRYAGAIN');
  }
  const known = entrance.topology.keyspace(name);
  if (known === undefined) throw new ReplyError(`this database is keyspace ${name}, which does not exist: create it`);
  if (known.conflict === 'siblings') throw new ReplyError(`keyspace ${name} has siblings, which are unsupported here`);
}
