/**
 * What every read does where a member is slow (Dean, Barroso 2013): it asks one more than it needs, after as long as is usual for
 * those that it waits for, and within a budget that all reads of this member share. What it sees of their latencies tells the next
 * reads whom to ask first, and how long to wait.
 */
import type { ReplicaPlan } from '@kv/quorum';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import type { CoordinatorDependencies, ReadDriverDependencies } from './dependencies.ts';
import { type Answer, type Machine, type ReplicaCall, RequestDriver } from './request-driver.ts';
import { nearestFirst, type RequestPlan } from './request-plan.ts';

/** Below this, what looks slow is as likely a moment's pause of this process. */
const minPatienceMs = 10;

interface ReadMachine<Effect> extends Machine<Effect> {
  /** Someone is slow: asks one more, if there is one. */
  standIn(): readonly Effect[];
}

export abstract class ReadDriver<
  Effect,
  Result,
  Dependencies extends ReadDriverDependencies = CoordinatorDependencies,
  Plan extends ReplicaPlan = RequestPlan,
> extends RequestDriver<Effect, Result, Dependencies, Plan> {
  protected abstract override readonly machine: ReadMachine<Effect>;
  /** Who was asked for what it holds, and has not answered. */
  #awaited: ReplicaCall[] = [];
  /** In monotonic milliseconds; `undefined`: when those who are awaited take longer than usual. */
  #standInAt: number | undefined;
  /** A read may do so once, when half of its time is over. */
  #exceededBudget = false;

  override start(): void {
    this.#awaited = [];
    this.#standInAt = undefined;
    this.dependencies.hedges.earn();
    nearestFirst(this.plan, this.dependencies);
    super.start();
  }

  /** Taken note of also where nobody waits for the answer any more. */
  override answered(call: ReplicaCall, answer: Answer): void {
    const now = this.now();
    if (this.#endWait(call)) this.dependencies.latencies.record(call.to, now - call.askedAt, now);
    super.answered(call, answer);
  }

  /** It will not answer any more: that tells nothing of how quick it is. */
  override failed(call: ReplicaCall, failure: PeerFailure, reason: string): void {
    this.#endWait(call);
    super.failed(call, failure, reason);
  }

  protected override send(call: ReplicaCall): void {
    if ('want' in call.message || call.message.type === 'tree-compare') {
      call.askedAt = this.now();
      this.#awaited.push(call);
    }
    this.deliver(call);
  }

  protected deliver(call: ReplicaCall): void {
    super.send(call);
  }

  protected override moment(now: number): void {
    if (this.#standInAt !== undefined && now >= this.#standInAt) this.#standIn(now);
    super.moment(now);
  }

  protected override nextMoment(): number {
    this.#standInAt ??= this.now() + this.#patienceMs();
    return Math.min(this.#standInAt, super.nextMoment());
  }

  #endWait(call: ReplicaCall): boolean {
    const index = this.#awaited.indexOf(call);
    if (index >= 0) this.#awaited.splice(index, 1);
    return index >= 0;
  }

  #standIn(now: number): void {
    const { hedges, counters, latencies, options } = this.dependencies;
    // A member that has not answered by now takes at least this long. So the next reads ask others first.
    for (const { to, askedAt } of this.#awaited) latencies.record(to, now - askedAt, now);
    this.#standInAt = undefined;
    const isInBudget = hedges.take();
    // Otherwise a read would time out because of one owner that has died silently, although the others are enough.
    const halfTime = (this.requestContext.startedAt + this.requestContext.deadline) / 2;
    if (!isInBudget && (now < halfTime || this.#exceededBudget)) {
      counters.standInsRefused += 1;
      if (now < halfTime) this.#standInAt = Math.min(now + this.#patienceMs(), halfTime);
      return;
    }
    const awaited = this.#awaited.length;
    this.run(this.machine.standIn());
    if (this.#awaited.length > awaited) {
      counters.standIns += 1;
      this.#exceededBudget ||= !isInBudget;
      return;
    }
    if (isInBudget) hedges.giveBack();
    this.#standInAt = now + options.hedgeAfterMs;
  }

  /** As long as one answer of a hundred takes of the slowest that is waited for. */
  #patienceMs(): number {
    const { latencies, options } = this.dependencies;
    let patienceMs = minPatienceMs;
    for (const { to } of this.#awaited) {
      patienceMs = Math.max(patienceMs, latencies.percentileMs(to) ?? options.hedgeAfterMs);
    }
    return Math.min(patienceMs, options.hedgeAfterMs);
  }
}
