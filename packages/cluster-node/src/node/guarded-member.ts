/** A member that checks its caller's rights. */
import type { Verb } from '@kv/wire';
import type { RequestOptions } from '../base/requests.ts';
import { type AccessControl, type Caller, verbsOfChange, verbsOfScan } from '../services/access/access-control.ts';
import type { ClusterNode } from './cluster-node.ts';

/** The part of a member that works on keys and keyspaces. */
export type DataMember = Pick<
  ClusterNode,
  'get' | 'put' | 'delete' | 'change' | 'scan' | 'changeKeyspace' | 'refreshTopology' | 'topology' | 'admission'
>;

/** Checks the rights of the caller before each call to the member. So the methods also throw RequestError UNAUTHENTICATED and FORBIDDEN. */
export function guardedMember(member: DataMember, access: Pick<AccessControl, 'check'>, caller: Caller): DataMember {
  const check = (verbs: readonly Verb[], { keyspace, key }: Pick<RequestOptions, 'keyspace' | 'key'>): void =>
    access.check(caller, { verbs, keyspace, key });
  return {
    admission: member.admission,
    get topology() {
      return member.topology;
    },
    refreshTopology: (done) => member.refreshTopology(done),
    get(request, ...rest) {
      check(['get'], request);
      member.get(request, ...rest);
    },
    put(request, ...rest) {
      check(['put'], request);
      member.put(request, ...rest);
    },
    delete(request, ...rest) {
      check(['delete'], request);
      member.delete(request, ...rest);
    },
    change(request, ...rest) {
      check(verbsOfChange(request.to.type, false), request);
      member.change(request, ...rest);
    },
    scan(request, done) {
      const { keyspace, prefix: key = new Uint8Array(0), values = true } = request;
      check(verbsOfScan(values), { keyspace, key });
      member.scan(request, done);
    },
    changeKeyspace(request, done) {
      access.check(caller, { power: 'admin' });
      member.changeKeyspace(request, done);
    },
  };
}
