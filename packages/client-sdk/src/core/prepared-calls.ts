/**
 * The calls of one keyspace, in two steps. First a call copies the arguments that its caller may change, and a write takes its place among
 * the writes to the same key. The returned function does the rest, and the time of the call begins then.
 */
import type { WatchedCall } from './calls.ts';
import type { ClusterView } from './cluster.ts';
import { atCaller } from './errors.ts';
import type { Turn } from './key-turns.ts';
import { encodeKey, type Key } from './key.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import { KeyspaceGone } from './keyspace-gone.ts';
import type { MaybePromise } from './keyspace-values.ts';
import { checkOptions, optionNames } from './option-names.ts';
import type { CallOptions, Conditions } from './options.ts';
import type { Span } from './tracing.ts';

/** Sends the requests of a call, and returns its result. */
export type Run<Result> = (inside: KeyspaceCall) => Promise<Result>;

type Operation = WatchedCall['operation'];

interface Taken<Result> {
  readonly run: Run<Result>;
  readonly turn?: Turn | undefined;
}

export interface KeyWrite {
  readonly key: Key;
  readonly options: CallOptions & Conditions;
  /** It is carried out later than at the call: others may come between. */
  readonly isLater?: boolean | undefined;
}

const undefinedCondition =
  'a write with { ifMatch: undefined } has no condition, and replaces whatever the key has. ' +
  'To write only if the key has no value, pass { ifAbsent: true }. To write in any case, leave ifMatch out.';

export class PreparedCalls {
  readonly #cluster: ClusterView;
  readonly #keyspace: string;

  constructor(cluster: ClusterView, keyspace: string) {
    this.#cluster = cluster;
    this.#keyspace = keyspace;
  }

  /** @throws KvError INVALID_OPTION, CLOSED, and as `take` */
  read<Result>(operation: Operation, options: CallOptions, take: () => Run<Result>): () => Promise<Result> {
    return this.#prepare(operation, options, () => ({ run: take() }));
  }

  /**
   * @param take what it returns is sent, or begun, after all earlier writes to the key; a promise where the value is known later
   * @throws as `read`
   */
  write<Result>(
    operation: Operation,
    { key, options, isLater = false }: KeyWrite,
    take: (key: Uint8Array) => MaybePromise<Run<Result>>,
  ): () => Promise<Result> {
    return this.#prepare(operation, options, () => {
      const bytes = encodeKey(key);
      if ('ifMatch' in options && options.ifMatch === undefined && options.ifAbsent !== true) {
        this.#cluster.warn('KV_IF_MATCH_UNDEFINED', undefinedCondition);
      }
      const write = take(bytes);
      const isHeld = write instanceof Promise;
      // Whoever waits for it may begin to do so later.
      if (isHeld) write.catch(() => undefined);
      const turn = this.#cluster.turnOf(this.#keyspace, bytes, isLater || isHeld);
      if (turn === undefined && !isHeld) return { run: write };
      return { run: (inside) => inside.inTurn(turn, write), turn };
    });
  }

  #prepare<Result>(operation: Operation, options: CallOptions, take: () => Taken<Result>): () => Promise<Result> {
    const cluster = this.#cluster;
    try {
      checkOptions(options, optionNames[operation === 'scan' || operation === 'increment' ? operation : 'call']);
      const call = cluster.calls.prepare(() => new PreparedCall(cluster, this.#keyspace, operation, options, take()));
      return () => call.carryOut();
    } catch (error) {
      throw toldOf(operation, error);
    }
  }
}

/** A call that may wait. It keeps little in memory, because many thousands may wait at once. */
class PreparedCall<Result> implements WatchedCall {
  readonly operation: Operation;
  readonly keyspace: string;
  startedAt = 0;
  span: Span | undefined;
  readonly #cluster: ClusterView;
  readonly #options: CallOptions;
  readonly #run: Run<Result>;
  readonly #turn: Turn | undefined;

  constructor(
    cluster: ClusterView,
    keyspace: string,
    operation: Operation,
    options: CallOptions,
    { run, turn }: Taken<Result>,
  ) {
    this.operation = operation;
    this.keyspace = keyspace;
    this.#cluster = cluster;
    this.#options = options;
    this.#run = run;
    this.#turn = turn;
  }

  /** Must be called once. */
  async carryOut(): Promise<Result> {
    const { calls } = this.#cluster;
    let error: unknown;
    try {
      const inside = this.#cluster.inside(this.keyspace, this.#options, calls.begin(this));
      if (!inside.isKnown) await inside.seek();
      try {
        return await this.#run(inside);
      } catch (failure) {
        if (!(failure instanceof KeyspaceGone)) throw failure;
        // The keyspace may have been made anew: then the call starts again from the beginning.
        await inside.seek(failure.keyspaceId);
      }
      return await this.#run(inside);
    } catch (failure) {
      error = toldOf(this.operation, failure instanceof KeyspaceGone ? failure.named(this.keyspace) : failure);
      throw error;
    } finally {
      this.#turn?.end();
      calls.ended(this, error);
    }
  }
}

/** Operations whose errors say `rejected` if nothing more is known. */
const writes: ReadonlySet<Operation> = new Set(['set', 'delete', 'touch', 'increment']);

/** The error that the caller gets. An update makes it itself, because an error of the caller's function must stay the same object. */
function toldOf(operation: Operation, error: unknown): unknown {
  return operation === 'update' ? error : atCaller(error, writes.has(operation) ? 'rejected' : undefined);
}
