/** The fast path for a read at R = 1 on an owner. If the record is in memory, the read needs no state machine. */
import { noRepairs, type ReplicaAnswer } from '@kv/quorum';
import type { ReplicaRead, ReplicaReadReply } from '@kv/wire';
import { countStoredRead } from '../../base/count-requests.ts';
import { heldIn, type HeldRecord, isLiveWithoutBytes } from '../../base/record.ts';
import type { Origin } from '../../base/tenants.ts';
import type { PeerFailure, PeerRequest } from '../../cluster/calls/peer-requests.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import type { StoredReadResult } from '../request/read-driver.ts';
import type { RequestContext } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';

export class OwnRead implements PeerRequest<ReplicaRead> {
  readonly to: string;
  readonly keyspaceId: number;
  readonly epoch: number;
  readonly deadline: number;
  readonly origin: Origin | undefined;
  readonly message: ReplicaRead;
  /** Receives the reply if it arrives later, from the disk. */
  listener: Pick<PeerRequest, 'answered' | 'failed'> | undefined;
  #reply: ReplicaReadReply | undefined;
  #hasFailed = false;

  /** Starts the local read. Returns undefined if this member's answer would not be enough, or its disk is slow. */
  static begin(dependencies: CoordinatorDependencies, context: RequestContext<RequestPlan>): OwnRead | undefined {
    const { self, health, latencies } = dependencies;
    const { plan, startedAt } = context;
    if (plan.needed !== 1 || !plan.replicas.includes(self) || health.own.slow) return undefined;
    return latencies.of(self).value.mayYield(startedAt) ? undefined : OwnRead.ask(dependencies, context);
  }

  /** Starts the local read, whatever the quorum. */
  static ask(
    { self, peers }: CoordinatorDependencies,
    { plan, deadline, origin }: RequestContext<RequestPlan>,
  ): OwnRead {
    const read = new OwnRead(self, plan, deadline, origin);
    peers.ask(read);
    return read;
  }

  private constructor(
    self: string,
    { recordKey: { partition, keyspaceId, key }, epoch }: RequestPlan,
    deadline: number,
    origin: Origin | undefined,
  ) {
    this.to = self;
    this.keyspaceId = keyspaceId;
    this.epoch = epoch;
    this.deadline = deadline;
    this.origin = origin;
    this.message = { type: 'replica-read', partition, key, want: 'value' };
  }

  /** True while the read waits for the disk or for the end of a handover. */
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

  /** Returns what this member holds, or undefined if that is not known yet or is of no use. */
  heldAt(nowMs: number): HeldRecord | undefined {
    const held = this.#reply && heldIn(this.#reply);
    // This member dropped the value's bytes too early. Other owners may still have them.
    return held === undefined || isLiveWithoutBytes(held, nowMs) ? undefined : held;
  }

  /**
   * Returns the result that a `ReadOperation` would give, or undefined if a full read is needed: for example, for a
   * lost or damaged record.
   */
  result(
    dependencies: CoordinatorDependencies,
    { plan, nowMs, startedAt, origin }: RequestContext<RequestPlan>,
  ): StoredReadResult | undefined {
    const held = this.heldAt(nowMs);
    if (held === undefined) return undefined;
    const { self, clock, hedges, latencies } = dependencies;
    const { replicas, epoch, needed, down = [] } = plan;
    const { version, value } = held;
    hedges.earn();
    const now = clock.monotonicMs();
    const speed = latencies.of(self).value;
    speed.asked(now);
    speed.answered(now, now);
    const latencyMs = Math.max(0, now - startedAt);
    const answer = version === undefined ? ({ answer: 'absent' } as const) : ({ answer: 'held', version } as const);
    const answers: ReplicaAnswer[] = [{ replica: self, role: 'primary', ...answer, latencyMs }];
    for (const replica of down) answers.push({ replica, role: 'primary', answer: 'down' });
    // If the key has only one owner, the receipt needs that owner to hold the result. Otherwise it needs none.
    const repairs =
      version === undefined ? noRepairs : { sent: 0, acknowledged: 0, needed: replicas.length === 1 ? 1 : 0, held: 1 };
    const receipt = { mode: 'strict', epoch, needed, got: 1, replicas: answers, repairs } as const;
    const result: StoredReadResult =
      version === undefined || value === undefined
        ? { outcome: 'absent', receipt }
        : { outcome: 'found', version, value, receipt };
    countStoredRead(dependencies, { plan, nowMs }, result, latencyMs, origin);
    return result;
  }
}
