/** A read for which one answer is enough, where this member can give it. If the record is in memory, no state machine is needed. */
import { noRepairs, type ReplicaAnswer } from '@kv/quorum';
import type { ReplicaRead, ReplicaReadReply } from '@kv/wire';
import { countStoredRead } from '../../base/count-requests.ts';
import { heldIn, isLiveWithoutBytes } from '../../base/record.ts';
import type { PeerFailure, PeerRequest } from '../../cluster/calls/peer-requests.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { RequestContext } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import type { StoredReadResult } from './plain-read.ts';

export class OwnRead implements PeerRequest<ReplicaRead> {
  readonly to: string;
  readonly keyspaceId: number;
  readonly epoch: number;
  readonly deadline: number;
  readonly message: ReplicaRead;
  /** Gets an answer that comes from the disk, after the call. */
  listener: Pick<PeerRequest, 'answered' | 'failed'> | undefined;
  #reply: ReplicaReadReply | undefined;
  #hasFailed = false;

  /** Asks this member. `undefined`: its answer would not be enough. */
  static begin(
    { self, peers }: CoordinatorDependencies,
    { plan, deadline }: RequestContext<RequestPlan>,
  ): OwnRead | undefined {
    if (plan.needed !== 1 || !plan.replicas.includes(self)) return undefined;
    const read = new OwnRead(self, plan, deadline);
    peers.ask(read);
    return read;
  }

  private constructor(self: string, { place: { partition, keyspaceId, key }, epoch }: RequestPlan, deadline: number) {
    this.to = self;
    this.keyspaceId = keyspaceId;
    this.epoch = epoch;
    this.deadline = deadline;
    this.message = { type: 'replica-read', partition, key, want: 'value' };
  }

  /** True while it waits, for the disk or for the end of a handover. */
  get isPending(): boolean {
    return this.#reply === undefined && !this.#hasFailed;
  }

  answered(reply: ReplicaReadReply): void {
    this.#reply = reply;
    this.listener?.answered(reply);
  }

  failed(failure: PeerFailure, reason: string): void {
    this.#hasFailed = true;
    this.listener?.failed(failure, reason);
  }

  /** The result that a `ReadOperation` would give. `undefined`: it takes more, for example because the record is lost or damaged. */
  result(
    dependencies: CoordinatorDependencies,
    { plan, nowMs, startedAt }: RequestContext<RequestPlan>,
  ): StoredReadResult | undefined {
    if (this.#reply === undefined) return undefined;
    const held = heldIn(this.#reply);
    // Where the bytes are gone before their time, others may still have them.
    if (isLiveWithoutBytes(held, nowMs)) return undefined;
    const { self, clock, hedges } = dependencies;
    const { replicas, epoch, needed, down = [] } = plan;
    const { version, value } = held;
    hedges.earn();
    const latencyMs = Math.max(0, clock.monotonicMs() - startedAt);
    const answer = version === undefined ? ({ answer: 'absent' } as const) : ({ answer: 'held', version } as const);
    const answers: ReplicaAnswer[] = [{ replica: self, role: 'primary', ...answer, latencyMs }];
    for (const replica of down) answers.push({ replica, role: 'primary', answer: 'down' });
    // An only owner is also the one that has to hold the answer.
    const repairs =
      version === undefined ? noRepairs : { sent: 0, acknowledged: 0, needed: replicas.length === 1 ? 1 : 0, held: 1 };
    const receipt = { mode: 'strict', epoch, needed, got: 1, replicas: answers, repairs } as const;
    const result: StoredReadResult =
      version === undefined || value === undefined
        ? { outcome: 'absent', receipt }
        : { outcome: 'found', version, value, receipt };
    countStoredRead(dependencies, result, nowMs, latencyMs);
    return result;
  }
}
