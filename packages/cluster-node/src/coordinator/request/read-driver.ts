/**
 * The base class of all reads. It adds hedged requests (Dean and Barroso, "The Tail at Scale", 2013): if a replica
 * takes longer than usual, the read asks one more. All reads of a member share one budget for hedges. The measured
 * latencies decide which replicas later reads ask first, and how long they wait.
 */
import type { ReadResult, ReplicaPlan } from '@kv/quorum';
import type { ReplicaWrite } from '@kv/wire';
import type { StoredRecord } from '../../base/record.ts';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import type { CoordinatorDependencies, ReadDriverDependencies } from './dependencies.ts';
import { type Answer, type Machine, ReplicaCall, RequestDriver } from './request-driver.ts';
import { nearestFirst, type RequestPlan } from './request-plan.ts';

/** The result of a read, with the record as replicas store it. */
export type StoredReadResult = ReadResult<StoredRecord>;

/** A shorter delay is as likely a pause of this process as a slow replica. */
const minHedgeDelayMs = 10;

/** The reads whose message has no `want`. */
const otherReads: ReadonlySet<string> = new Set(['tree-compare', 'group-compare', 'scan-values']);

interface ReadMachine<Effect> extends Machine<Effect> {
  /** Hedges: asks one more replica, if there is one. */
  hedge(): readonly Effect[];
}

export abstract class ReadDriver<
  Effect,
  Result,
  Dependencies extends ReadDriverDependencies = CoordinatorDependencies,
  Plan extends ReplicaPlan = RequestPlan,
> extends RequestDriver<Effect, Result, Dependencies, Plan> {
  protected abstract override readonly machine: ReadMachine<Effect>;
  /** The read calls that have no reply yet. */
  #awaited: ReplicaCall[] = [];
  /**
   * When to hedge, in monotonic milliseconds. Undefined until it is computed from the latencies of the awaited
   * replicas.
   */
  #hedgeAt: number | undefined;
  /** A read may exceed the hedge budget once, after half of its time. */
  #exceededBudget = false;

  override start(): void {
    this.#awaited = [];
    this.#hedgeAt = undefined;
    this.dependencies.hedges.earn();
    nearestFirst(this.plan, this.dependencies);
    super.start();
  }

  /** Records the latency, even if the read no longer needs the reply. */
  override answered(call: ReplicaCall, answer: Answer): void {
    const now = this.now();
    if (this.#endWait(call)) this.dependencies.latencies.record(call.to, now - call.askedAt, now);
    super.answered(call, answer);
  }

  /** A failure says nothing about the replica's speed, so no latency is recorded. */
  override failed(call: ReplicaCall, failure: PeerFailure, reason: string): void {
    this.#endWait(call);
    super.failed(call, failure, reason);
  }

  protected override send(call: ReplicaCall): void {
    if ('want' in call.message || otherReads.has(call.message.type)) {
      call.askedAt = this.now();
      this.#awaited.push(call);
    }
    this.deliver(call);
  }

  protected deliver(call: ReplicaCall): void {
    super.send(call);
  }

  /**
   * Sends a read repair. It has the time of a whole request, not only what is left of this read: a replica drops a write
   * that waits for its disk past the deadline, and the repair is still useful after the read has ended.
   */
  protected repair(to: string, write: ReplicaWrite): void {
    const { counters, options } = this.dependencies;
    counters.repairsSent += 1;
    const deadline = Math.max(this.requestContext.deadline, this.now() + options.requestTimeoutMs);
    this.send(new ReplicaCall(this, to, write, deadline));
  }

  protected override onTimer(now: number): void {
    if (this.#hedgeAt !== undefined && now >= this.#hedgeAt) this.#hedge(now);
    super.onTimer(now);
  }

  protected override nextWakeAt(): number {
    this.#hedgeAt ??= this.now() + this.#hedgeDelayMs();
    return Math.min(this.#hedgeAt, super.nextWakeAt());
  }

  /** The replicas whose reply the read still waits for. */
  protected get awaited(): string[] {
    return this.#awaited.map(({ to }) => to);
  }

  #endWait(call: ReplicaCall): boolean {
    const index = this.#awaited.indexOf(call);
    if (index >= 0) this.#awaited.splice(index, 1);
    return index >= 0;
  }

  #hedge(now: number): void {
    const { hedges, counters, latencies, options } = this.dependencies;
    // A replica that has not answered yet takes at least this long. Recording that makes later reads prefer others.
    for (const { to, askedAt } of this.#awaited) latencies.record(to, now - askedAt, now);
    this.#hedgeAt = undefined;
    const isInBudget = hedges.take();
    // Without the one hedge beyond the budget, a single silently dead owner could time out a read that the others can
    // serve.
    const halfTime = (this.requestContext.startedAt + this.requestContext.deadline) / 2;
    if (!isInBudget && (now < halfTime || this.#exceededBudget)) {
      counters.standInsRefused += 1;
      if (now < halfTime) this.#hedgeAt = Math.min(now + this.#hedgeDelayMs(), halfTime);
      return;
    }
    const awaited = this.#awaited.length;
    this.run(this.machine.hedge());
    if (this.#awaited.length > awaited) {
      counters.standIns += 1;
      this.#exceededBudget ||= !isInBudget;
      return;
    }
    if (isInBudget) hedges.giveBack();
    this.#hedgeAt = now + options.hedgeAfterMs;
  }

  /** The 99th percentile latency of the slowest awaited replica, between `minHedgeDelayMs` and `hedgeAfterMs`. */
  #hedgeDelayMs(): number {
    const { latencies, options } = this.dependencies;
    let delayMs = minHedgeDelayMs;
    for (const { to } of this.#awaited) {
      delayMs = Math.max(delayMs, latencies.percentileMs(to) ?? options.hedgeAfterMs);
    }
    return Math.min(delayMs, options.hedgeAfterMs);
  }
}
