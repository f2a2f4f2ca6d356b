import type { AccessControl, Caller } from '../../services/access/access-control.ts';
import type { DataMember } from './data-member.ts';
import { Entrance } from './entrance.ts';

/** Returns the member as one caller may use it. Its methods also throw RequestError UNAUTHENTICATED and FORBIDDEN. */
export function guardedMember(member: DataMember, access: Pick<AccessControl, 'check'>, caller: Caller): DataMember {
  const entrance = new Entrance(member, access);
  return {
    admission: member.admission,
    get topology() {
      return member.topology;
    },
    get refusal() {
      return member.refusal;
    },
    refreshTopology: (done) => member.refreshTopology(done),
    get: (request, done, refused) => entrance.get(caller, request, done, refused),
    put: (request, done, refused) => entrance.put(caller, request, done, refused),
    delete: (request, done, refused) => entrance.delete(caller, request, done, refused),
    change: (request, done, refused) => entrance.change(caller, request, done, refused),
    atomicChange: (request, done, refused) => entrance.atomicChange(caller, request, done, refused),
    atomicRead: (request, done, refused) => entrance.atomicRead(caller, request, done, refused),
    getBatch: (request, done, refused) => entrance.getBatch(caller, request, done, refused),
    scan: (request, done) => entrance.scan(caller, request, done),
    changeKeyspace: (request, done) => entrance.changeKeyspace(caller, request, done),
  };
}
