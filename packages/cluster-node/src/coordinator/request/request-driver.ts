/**
 * A request under way: asks members what its machine wants, tells it their answers and the time, and ends once. Where a member
 * goes by a later topology, the request is planned again, and goes on with another machine and the same deadline.
 */
import type { ReplicaPlan } from '@kv/quorum';
import type { AnswerTo, Question, Sleeper } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { PeerFailure, PeerRequest } from '../../cluster/calls/peer-requests.ts';
import type { CoordinatorDependencies, RequestDriverDependencies } from './dependencies.ts';
import type { RequestPlan } from './request-plan.ts';

/** Called in place of the answer: nothing was sent, or the keyspace was dropped meanwhile. */
export type Refused = (error: RequestError) => void;

/** What there is to drive. */
export interface RequestContext<Plan extends ReplicaPlan> {
  readonly keyspaceId: number;
  readonly plan: Plan;
  /** By the topology of the moment, in the very same keyspace. @throws RequestError when the request cannot be in it */
  readonly planAgain: (keyspaceId: number) => Plan;
  /** When it was asked for, in monotonic milliseconds. */
  readonly startedAt: number;
  /** Monotonic milliseconds. */
  readonly deadline: number;
  /** Milliseconds since 1970 that deadlines of values are held against: the same for the whole request. */
  readonly nowMs: number;
  /** Of the span because of which it is asked. */
  readonly traceparent?: string | undefined;
  /** Default: a request whose keyspace was dropped ends as if its owners had refused. */
  readonly refused?: Refused | undefined;
}

export type Answer = AnswerTo<Question>;

/** What decides: it says what is to be done, and is told what came of it. */
export interface Machine<Effect> {
  /** Whether whoever asked has his answer. */
  readonly answered: boolean;
  /** Whoever has not answered by now is late. */
  late?(): readonly Effect[];
  /** The deadline has passed, or the request waits for no further answers. */
  expire(): readonly Effect[];
}

/** A moment that does not come. */
const never = Number.POSITIVE_INFINITY;

export abstract class RequestDriver<
  Effect,
  Result,
  Dependencies extends RequestDriverDependencies = CoordinatorDependencies,
  Plan extends ReplicaPlan = RequestPlan,
> implements Sleeper
{
  operationId = 0;
  wakesAt: number = never;
  readonly requestContext: RequestContext<Plan>;
  /** The present one; `requestContext` has the first. */
  plan: Plan;
  /** How often it was planned again: what was asked before that is of no account any more. */
  attempt = 0;
  /** Of the last plan. */
  protected abstract readonly machine: Machine<Effect>;
  protected readonly dependencies: Dependencies;
  protected readonly done: (result: Result) => void;
  /** When the machine is to be told who is late, in monotonic milliseconds. */
  protected lateAt: number = never;
  /** Whether the request is over, whatever its machine says. */
  #isEnded = false;

  /** `done` is called once, unless `requestContext.refused` is. */
  constructor(dependencies: Dependencies, requestContext: RequestContext<Plan>, done: (result: Result) => void) {
    this.dependencies = dependencies;
    this.requestContext = requestContext;
    this.plan = requestContext.plan;
    this.done = done;
  }

  start(): void {
    const { alarm } = this.dependencies;
    this.run(this.begin(this.now()));
    if (this.#isOver) return;
    this.wakesAt = this.nextMoment();
    if (this.operationId === 0) alarm.add(this);
    else alarm.heed(this);
  }

  wake(now: number): void {
    if (now >= this.requestContext.deadline) this.run(this.machine.expire());
    else this.moment(now);
    this.wakesAt = this.nextMoment();
  }

  answered(call: ReplicaCall, answer: Answer): void {
    if (this.#waitsFor(call)) this.run(this.heard(call, answer, this.now()));
  }

  failed(call: ReplicaCall, failure: PeerFailure, reason: string): void {
    const fail = (): void => {
      if (this.#waitsFor(call)) this.run(this.lost(call, failure, reason, this.now()));
    };
    if (isStalePlan(reason) && this.#waitsFor(call) && !this.machine.answered) this.#planAgain(fail);
    else fail();
  }

  /** Makes the machine by the plan, and says what it does first. */
  protected abstract begin(now: number): readonly Effect[];
  protected abstract execute(effect: Effect): void;
  protected abstract heard(call: ReplicaCall, answer: Answer, now: number): readonly Effect[];
  protected abstract lost(call: ReplicaCall, failure: PeerFailure, reason: string, now: number): readonly Effect[];

  /** Whether nothing more can come of the machine. */
  protected get isDone(): boolean {
    return this.machine.answered;
  }

  /** Something before the deadline is due. */
  protected moment(now: number): void {
    if (now < this.lateAt) return;
    this.lateAt = never;
    this.run(this.machine.late?.() ?? []);
  }

  protected nextMoment(): number {
    return Math.min(this.lateAt, this.requestContext.deadline);
  }

  protected ask(to: string, message: Question): void {
    this.send(new ReplicaCall(this, to, message));
  }

  /** The answer may come within the call. */
  protected send(call: ReplicaCall): void {
    this.dependencies.peers.ask(call);
  }

  protected run(effects: readonly Effect[]): void {
    const { attempt } = this;
    for (const effect of effects) {
      this.execute(effect);
      if (attempt !== this.attempt) return;
    }
    if (this.#isOver) this.#leave();
  }

  /** Since it was asked for. */
  protected get tookMs(): number {
    return this.now() - this.requestContext.startedAt;
  }

  protected now(): number {
    return this.dependencies.clock.monotonicMs();
  }

  get #isOver(): boolean {
    return this.#isEnded || this.isDone;
  }

  #waitsFor({ attempt }: ReplicaCall): boolean {
    return attempt === this.attempt && !this.#isOver;
  }

  /** Once the later topology is known here; `giveUp`: it does not come, or the request cannot be in it, or is answered. */
  #planAgain(giveUp: () => void): void {
    const { keyspaceId, planAgain, refused } = this.requestContext;
    const { attempt } = this;
    const again = (): void => {
      if (attempt !== this.attempt || this.machine.answered) return giveUp();
      try {
        this.plan = planAgain(keyspaceId);
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        if (error.code !== 'UNKNOWN_KEYSPACE' || refused === undefined || this.#isEnded) return giveUp();
        this.#isEnded = true;
        this.#leave();
        return refused(error);
      }
      this.attempt += 1;
      this.start();
    };
    this.dependencies.follower.hold(this.plan.epoch + 1, again, giveUp);
  }

  #leave(): void {
    if (this.operationId === 0) return;
    this.dependencies.alarm.delete(this);
    this.operationId = 0;
  }
}

type Caller = Pick<
  RequestDriver<unknown, never, RequestDriverDependencies, ReplicaPlan>,
  'requestContext' | 'plan' | 'attempt' | 'answered' | 'failed'
>;

/** What one member was asked: it waits for the answer itself, so that no function has to be made for it. */
export class ReplicaCall implements PeerRequest {
  readonly to: string;
  readonly message: Question;
  readonly keyspaceId: number;
  readonly epoch: number;
  readonly deadline: number;
  readonly traceparent: string | undefined;
  readonly attempt: number;
  /** Of a read's, in monotonic milliseconds. */
  askedAt = 0;
  readonly #drive: Caller;

  constructor(drive: Caller, to: string, message: Question, deadline: number = drive.requestContext.deadline) {
    this.to = to;
    this.message = message;
    this.keyspaceId = drive.requestContext.keyspaceId;
    this.epoch = drive.plan.epoch;
    this.deadline = deadline;
    this.traceparent = drive.requestContext.traceparent;
    this.attempt = drive.attempt;
    this.#drive = drive;
  }

  answered(answer: Answer): void {
    this.#drive.answered(this, answer);
  }

  failed(failure: PeerFailure, reason: string): void {
    this.#drive.failed(this, failure, reason);
  }
}

/** Whether this refusal means that the request was planned before the last change of its keyspace. */
export function isStalePlan(code: string): boolean {
  return code === 'EPOCH_TOO_OLD' || code === 'UNKNOWN_KEYSPACE';
}
