/**
 * The life cycle of a call, in two steps. Preparing copies the arguments that the caller may change, and queues a write
 * behind earlier writes to its key. Running starts the timeout and the span, sends the requests, and reports the end to
 * observers. A single call takes both steps at once. A batch prepares all its calls first, and then runs a few at a
 * time.
 */
import type { Version } from '@kv/quorum';
import type { LockDependencies } from '../locks/lock-key.ts';
import type { Ticket } from '../operations/key-queues.ts';
import type { KeyspaceCall, Run } from '../operations/keyspace-call.ts';
import type { KeyWatches, WatchDependencies } from '../operations/watch.ts';
import { KeyspaceGone } from '../routing/keyspace-gone.ts';
import { CallTrail } from '../telemetry/call-trail.ts';
import type { CallReport, Observers } from '../telemetry/observer.ts';
import { beginSpan, endSpan, type Span, traceparentOf, type Tracer } from '../telemetry/tracing.ts';
import type { ClientPorts, Timer } from '../transport/ports.ts';
import { atCaller, closedError, type KvError, shedError } from '../values/errors.ts';
import { encodeKey, type Key } from '../values/key.ts';
import type { MaybePromise } from '../values/keyspace-values.ts';
import { checkOptions, optionNames } from '../values/option-names.ts';
import { type CallOptions, type CallTime, callTimeOf } from '../values/options.ts';
import { isStep, type Steps } from './call-steps.ts';

/** The part of the cluster that a keyspace uses. */
export interface ClusterView {
  readonly calls: CallTracker;
  readonly watching: WatchDependencies;
  readonly locking: LockDependencies;
  readonly dateOffsetMs: ClientPorts['dateOffsetMs'];
  /** @param isForLock true for a call that takes, renews or releases a lock */
  beginCall(
    keyspace: string,
    options: CallTime,
    traceparent: string | undefined,
    trail: CallTrail | undefined,
    isForLock?: boolean,
  ): KeyspaceCall;
  /** If the send queue is too long for a new call, returns a promise that resolves when the call must fail. */
  refusalFor(kind: 'read' | 'write', options: CallTime, keyspace: string, key?: Key): Promise<void> | undefined;
  /** See {@link Steps.hasSpareRoom}. */
  hasSpareRoom?(keyspace: string): boolean;
  /** Queues a write behind the earlier writes to its keys. If no ticket is returned, the write is sent at once. */
  ticketFor(keyspace: string, keys: readonly Uint8Array[]): Ticket | undefined;
  watchesIn(keyspace: string): KeyWatches;
  observed(version: Version): void;
}

/** Returns a view of the cluster for the calls of locks, which are never refused early and skip the key queues. */
export function viewForLocks(cluster: ClusterView): ClusterView {
  const { calls, watching, locking, dateOffsetMs } = cluster;
  return {
    ...{ calls, watching, locking, dateOffsetMs },
    beginCall: (keyspace, options, traceparent, trail) =>
      cluster.beginCall(keyspace, options, traceparent, trail, true),
    refusalFor: () => undefined,
    // Skip the key queues: a renewal must not wait, and a lock's writes are conditional, so they cannot be applied out of order.
    ticketFor: () => undefined,
    watchesIn: (keyspace) => cluster.watchesIn(keyspace),
    observed: (version) => cluster.observed(version),
  };
}

type Operation = TrackedCall['operation'];

interface Taken<Result> {
  readonly run: Run<Result>;
  readonly ticket?: Ticket | undefined;
}

interface Asked {
  /** Undefined unless the call has exactly one key. */
  readonly key?: Key;
  readonly options: CallOptions;
}

export interface KeyWrite extends Asked {
  readonly key: Key;
}

/** An option that makes a write skip the wait for earlier writes to its key. `@kv/collections` uses it, and orders its calls itself. */
const unordered = Symbol.for('kv.unordered');

/** The options that each operation accepts. Operations that are not listed accept `optionNames.call`. */
const optionsOf: Partial<Record<Operation, readonly string[]>> = {
  set: optionNames.set,
  touch: optionNames.set,
  update: optionNames.set,
  scan: optionNames.scan,
  increment: optionNames.increment,
  atomic: optionNames.atomic,
  getAtomic: optionNames.atomic,
};

/** Prepares the calls of one keyspace. */
export class PreparedCalls implements Steps {
  readonly #cluster: ClusterView;
  readonly #keyspace: string;
  readonly #refusals: Partial<Record<'read' | 'write', RefusedCalls>> = {};
  /** The number of running calls of {@link asOneCallOfOwner}. */
  #callsOfOwner = 0;

  constructor(cluster: ClusterView, keyspace: string) {
    this.#cluster = cluster;
    this.#keyspace = keyspace;
  }

  asOneCall<Result>(run: () => Promise<Result>): Promise<Result> {
    return this.#cluster.calls.asOneCall(run);
  }

  hasSpareRoom(): boolean {
    return this.#cluster.hasSpareRoom?.(this.#keyspace) === true;
  }

  /** For `@kv/collections`, whose keyspace nobody else calls: while `run` lasts, every call of this keyspace counts as a step. */
  asOneCallOfOwner<Result>(run: () => Promise<Result>): Promise<Result> {
    return this.asOneCall(async () => {
      this.#callsOfOwner += 1;
      try {
        return await run();
      } finally {
        this.#callsOfOwner -= 1;
      }
    });
  }

  /** @throws KvError INVALID_OPTION, CLOSED, and the errors of `take` */
  read<Result>(operation: Operation, { key, options }: Asked, take: () => Run<Result>): () => Promise<Result> {
    return this.#prepare(operation, options, key, () => ({ run: take() }));
  }

  /**
   * @param take returns the function that runs the write, or a promise of it if the schema is asynchronous
   * @throws as `read`
   */
  write<Result>(
    operation: Operation,
    asked: KeyWrite,
    take: (key: Uint8Array) => MaybePromise<Run<Result>>,
  ): () => Promise<Result> {
    return this.writeKeys(operation, asked, () => {
      const bytes = encodeKey(asked.key);
      return { keys: [bytes], write: take(bytes) };
    });
  }

  /** As {@link write}, for several keys. */
  writeKeys<Result>(
    operation: Operation,
    { key, options }: Asked,
    take: () => { readonly keys: readonly Uint8Array[]; readonly write: MaybePromise<Run<Result>> },
  ): () => Promise<Result> {
    return this.#prepare(operation, options, key, () => {
      const { keys, write } = take();
      const ticket = unordered in options ? undefined : this.#cluster.ticketFor(this.#keyspace, keys);
      if (!(write instanceof Promise)) return { run: write, ticket };
      // The call awaits this promise only later, and an unhandled rejection would end the process.
      write.catch(() => undefined);
      return { run: (call) => call.whenEncoded(write), ticket };
    });
  }

  #prepare<Result>(
    operation: Operation,
    options: CallOptions,
    key: Key | undefined,
    take: () => Taken<Result>,
  ): () => Promise<Result> {
    const cluster = this.#cluster;
    try {
      checkOptions(options, optionsOf[operation]);
      if (this.#callsOfOwner === 0) cluster.calls.admit(options);
      const time = callTimeOf(options);
      const refusal = cluster.refusalFor(kindOf(operation), time, this.#keyspace, key);
      if (refusal !== undefined) return this.#refused(operation, refusal);
      const call = cluster.calls.prepare(() => new PreparedCall(cluster, this.#keyspace, operation, time, take()));
      return () => call.run();
    } catch (error) {
      throw errorForCaller(operation, error);
    }
  }

  /** Prepares a refused call. It copies no arguments, because a refusal must cost far less than a call that runs. */
  #refused(operation: Operation, due: Promise<void>): () => Promise<never> {
    const { calls } = this.#cluster;
    const call = calls.prepare(
      (): TrackedCall => ({ operation, keyspace: this.#keyspace, startedAt: 0, span: undefined }),
    );
    return () => {
      calls.begin(call);
      if (calls.isWatched) return new RefusedCalls(due, operation, calls).add(call);
      const kind = kindOf(operation);
      let group = this.#refusals[kind];
      if (group?.due !== due || group.hasFailed) this.#refusals[kind] = group = new RefusedCalls(due, operation, calls);
      return group.add(call);
    };
  }
}

/**
 * Reads or writes that are refused at the same moment. They share one promise and one error, which has no stack trace. They all end in the
 * asynchronous context of the first call, which would be wrong for spans and observers, so calls that have those are not grouped.
 */
class RefusedCalls {
  readonly due: Promise<void>;
  hasFailed = false;
  readonly #calls: TrackedCall[] = [];
  readonly #failed: Promise<never>;

  constructor(due: Promise<void>, operation: Operation, tracker: CallTracker) {
    this.due = due;
    this.#failed = due.then(() => {
      this.hasFailed = true;
      const error = errorForCaller(operation, shedError) as KvError;
      for (const call of this.#calls.splice(0)) tracker.ended(call, error);
      throw error;
    });
  }

  add(call: TrackedCall): Promise<never> {
    this.#calls.push(call);
    return this.#failed;
  }
}

/** A prepared call that has not run yet. It keeps little in memory, because many thousands of calls may wait at once. */
class PreparedCall<Result> implements TrackedCall {
  readonly operation: Operation;
  readonly keyspace: string;
  startedAt = 0;
  span: Span | undefined;
  trail: CallTrail | undefined;
  readonly #cluster: ClusterView;
  readonly #time: CallTime;
  readonly #run: Run<Result>;
  readonly #ticket: Ticket | undefined;

  constructor(
    cluster: ClusterView,
    keyspace: string,
    operation: Operation,
    time: CallTime,
    { run, ticket }: Taken<Result>,
  ) {
    this.operation = operation;
    this.keyspace = keyspace;
    this.#cluster = cluster;
    this.#time = time;
    this.#run = run;
    this.#ticket = ticket;
  }

  /** Runs the call. Call this exactly once: it also releases the call's place in the key queues, and reports that the call has ended. */
  async run(): Promise<Result> {
    const { calls } = this.#cluster;
    let result: Result | undefined;
    let error: unknown;
    try {
      const traceparent = calls.begin(this);
      const call = this.#cluster.beginCall(this.keyspace, this.#time, traceparent, this.trail);
      call.ticket = this.#ticket;
      if (!call.isKnown) await call.seek();
      try {
        result = await this.#run(call);
      } catch (failure) {
        if (!(failure instanceof KeyspaceGone)) throw failure;
        // The keyspace may have been created again under the same name. In that case the call restarts in the new keyspace.
        await call.seek(failure.keyspaceId);
        result = await this.#run(call);
      }
      return result;
    } catch (failure) {
      error = errorForCaller(this.operation, failure instanceof KeyspaceGone ? failure.named(this.keyspace) : failure);
      throw error;
    } finally {
      this.#ticket?.end(result, error);
      calls.ended(this, error);
    }
  }
}

/** The write operations. If such a call fails with an error that has no outcome, nothing was sent, so the outcome is `rejected`. */
const writes: ReadonlySet<Operation> = new Set(['set', 'delete', 'touch', 'increment', 'atomic']);
const kindOf = (operation: Operation): 'read' | 'write' => (writes.has(operation) ? 'write' : 'read');

/**
 * Converts an error for the caller. `update` converts its own errors, because an error of the caller's function must stay the same object.
 */
function errorForCaller(operation: Operation, error: unknown): unknown {
  return operation === 'update' && error !== shedError
    ? error
    : atCaller(error, writes.has(operation) ? 'rejected' : undefined);
}

export interface TrackedCall extends Pick<CallReport, 'operation' | 'keyspace'> {
  /** The start of the call, in monotonic milliseconds. {@link CallTracker.begin} sets this field, `span` and `trail`. */
  startedAt: number;
  /** Undefined if the call is not traced. */
  span: Span | undefined;
  trail?: CallTrail | undefined;
}

/** Counts the calls of a client that are in flight, for `close`, and reports each to the tracer and the observers. */
export class CallTracker {
  readonly #ports: Pick<ClientPorts, 'clock' | 'timers'>;
  readonly #observers: Observers;
  readonly #tracer: Tracer | undefined;
  #inFlight = 0;
  #isEnding = false;
  /** The callbacks to run once no call is in flight any more. */
  readonly #waiting = new Set<() => void>();

  constructor(ports: Pick<ClientPorts, 'clock' | 'timers'>, observers: Observers, tracer?: Tracer) {
    this.#ports = ports;
    this.#observers = observers;
    this.#tracer = tracer;
  }

  get isWatched(): boolean {
    return this.#tracer !== undefined || this.#observers.hasAny;
  }

  /** @throws KvError CLOSED if the client is closing, unless the options mark a step of a call in flight */
  admit(options?: object): void {
    if (this.#isEnding && !(isStep in Object(options))) throw closedError();
  }

  /** Counts `run` as a call in flight until it ends. Only its steps are reported. @throws KvError as {@link admit} */
  async asOneCall<Result>(run: () => Promise<Result>, options?: object): Promise<Result> {
    try {
      this.admit(options);
    } catch (error) {
      throw atCaller(error, 'rejected');
    }
    this.#inFlight += 1;
    try {
      return await run();
    } finally {
      this.#release();
    }
  }

  /** Calls `take` to copy the arguments of an admitted call, and counts the call as in flight until {@link ended} is called. */
  prepare<Prepared extends TrackedCall>(take: () => Prepared): Prepared {
    const call = take();
    this.#inFlight += 1;
    return call;
  }

  /** Returns the `traceparent` that the call sends to nodes, or undefined if the call is not traced. */
  begin(call: TrackedCall): string | undefined {
    call.startedAt = this.#ports.clock.monotonicMs();
    call.trail = new CallTrail();
    call.span = this.#tracer && beginSpan(this.#tracer, call);
    return traceparentOf(call.span);
  }

  /** @param error undefined if the call succeeded */
  ended({ operation, keyspace, startedAt, span, trail = new CallTrail() }: TrackedCall, error: unknown): void {
    if (this.isWatched) {
      const now = this.#ports.clock.monotonicMs();
      const ms = now - startedAt;
      const waitMs = Math.max(0, ms - trail.awayMs(now));
      const report = { operation, keyspace, ms, nodes: trail.nodes, attempts: trail.attempts, waitMs, error };
      if (span !== undefined) endSpan(span, report);
      this.#observers.notify('call', report);
    }
    this.#release();
  }

  #release(): void {
    this.#inFlight -= 1;
    if (this.#inFlight === 0) for (const done of this.#waiting) done();
  }

  /** Refuses new calls. Resolves when all calls have ended, or after `withinMs`. */
  end(withinMs: number): Promise<void> {
    this.#isEnding = true;
    if (this.#inFlight === 0) return Promise.resolve();
    return new Promise((resolve) => {
      const timer: Timer = this.#ports.timers.set(withinMs, resolve);
      this.#waiting.add(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
