/** Groups the keys of a page by their quorum. The groups begin in a microtask, so no key waits for a later event. */
import { fullPageBytes, maxWrittenRecords } from '@kv/wire/internal';
import type { RequestContext } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';

interface KeyRequest {
  readonly context: RequestContext<RequestPlan>;
}

export type Group<Request> = readonly [Request, ...Request[]];

export class QuorumGroups<Request extends KeyRequest> {
  readonly #begin: (group: Group<Request>) => void;
  #open: { readonly requests: [Request, ...Request[]]; bytes: number }[] = [];

  constructor(begin: (group: Group<Request>) => void) {
    this.#begin = begin;
  }

  /** @param bytes the size of the key and the value that the request sends */
  add(request: Request, bytes: number): void {
    if (this.#open.length === 0) void Promise.resolve().then(this.#beginAll);
    const group = this.#open.findLast(({ requests }) => hasSameQuorum(requests[0], request));
    if (group === undefined || group.requests.length === maxWrittenRecords || group.bytes + bytes > fullPageBytes) {
      this.#open.push({ requests: [request], bytes });
      return;
    }
    group.requests.push(request);
    group.bytes += bytes;
  }

  readonly #beginAll = (): void => {
    const groups = this.#open;
    this.#open = [];
    for (const { requests } of groups) this.#begin(requests);
  };
}

function hasSameQuorum({ context }: KeyRequest, { context: other }: KeyRequest): boolean {
  const [a, b] = [context.plan, other.plan];
  if (context.keyspaceId !== other.keyspaceId || context.origin?.tenant !== other.origin?.tenant) return false;
  if (a.epoch !== b.epoch || a.needed !== b.needed || a.receiver !== b.receiver) return false;
  return hasSameMembers(a.replicas, b.replicas) && hasSameMembers(a.down ?? [], b.down ?? []);
}

function hasSameMembers(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((member) => b.includes(member)));
}
