/**
 * Runs plans on one store, for all connections. Each key has a queue. The commands that arrive while the key is in use
 * form the next batch, which costs one read and one write at most. So the commands for a key keep their order, and those
 * of one server never conflict with each other. Plans for several keys have their own order among each other.
 */
import { bytesOf, type Reply, ReplyError } from '../protocol/reply.ts';
import type { Reservation } from '../store/host.ts';
import type { Store } from '../store/store.ts';
import { needsThread, type Plan } from './plan.ts';
import { giveUpAfterMs, requestOptions, transact } from './transact.ts';
import { Turns } from './turns.ts';

interface Waiting {
  readonly plan: Plan;
  readonly reservation: Reservation;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: unknown) => void;
}

/** This many additions of safe integers cannot overflow 64 bits on the way to their sum. */
const maxBatch = 512;
/**
 * Batches that use the store at once. Redis clients expect to wait for a busy server. If all their pipelines went to the
 * store together, its requests would time out instead, with unknown outcomes.
 */
const maxRunning = 512;
/** A plan with more keys than this is as much work as many batches, so only `maxRunningLarge` of them run at once. */
const largeKeys = 128;
const maxRunningLarge = 2;
const maxSafe = BigInt(Number.MAX_SAFE_INTEGER);
const executors = new WeakMap<Store, Executor>();

export class Executor {
  readonly #store: Store;
  /** Has the keys that are in use. */
  readonly #queues = new Map<string, Waiting[]>();
  /** For each key, the end of the last plan for several keys that uses it: true if the store was unavailable. */
  readonly #lastOfSeveral = new Map<string, Promise<boolean>>();
  /** By their effect and keys, the scripts for several keys that wait for earlier plans. */
  readonly #waitingScripts = new Map<string, { readonly plans: Plan[]; readonly replies: Promise<Reply[]> }>();
  readonly #turns = new Turns(maxRunning);
  readonly #largeTurns = new Turns(maxRunningLarge);

  private constructor(store: Store) {
    this.#store = store;
  }

  static of(store: Store): Executor {
    const executor = executors.get(store) ?? new Executor(store);
    if (!executors.has(store)) executors.set(store, executor);
    return executor;
  }

  /** Rejects with a `ReplyError` if the store fails. */
  run(plan: Plan, reservation: Reservation): Promise<Reply> {
    const { keys, effect } = plan;
    const [key] = keys;
    const isSingle = key !== undefined && keys.every((other) => other === key);
    if (!this.#store.isLinearizable && (effect === 'update' || (key !== undefined && !isSingle))) {
      return Promise.reject(needsLinearizable());
    }
    if (!isSingle) return this.#runInOrder(plan, reservation);
    return new Promise((resolve, reject) => {
      const waiting = { plan, reservation, resolve, reject };
      const queue = this.#queues.get(key);
      if (queue === undefined) void this.#drain(key, [waiting]);
      else queue.push(waiting);
    });
  }

  /**
   * Plans that share keys would abort each other in the store, so each waits for those that came before it. Scripts for
   * the same keys that wait together share one commit, as the commands for one key do.
   */
  #runInOrder(plan: Plan, reservation: Reservation): Promise<Reply> {
    const name = needsThread(plan) && plan.parts === undefined ? JSON.stringify([plan.effect, plan.keys]) : undefined;
    let batch = name === undefined ? undefined : this.#waitingScripts.get(name);
    if (batch === undefined || batch.plans.length >= maxBatch) {
      const plans: Plan[] = [];
      const close = (): void => void (name !== undefined && this.#waitingScripts.delete(name));
      batch = { plans, replies: this.#enqueue(plan.keys, plans, close, reservation) };
      if (name !== undefined) this.#waitingScripts.set(name, batch);
    }
    const index = batch.plans.push(plan) - 1;
    return batch.replies.then((replies) => replies[index] ?? null);
  }

  /** @param close is called when the wait is over. Until then, `plans` may grow */
  #enqueue(
    keys: readonly string[],
    plans: readonly Plan[],
    close: () => void,
    reservation: Reservation,
  ): Promise<Reply[]> {
    const last = this.#lastOfSeveral;
    const earlier = Promise.all(keys.flatMap((key) => last.get(key) ?? [])).finally(close);
    const reply = this.#runAfter(earlier, plans, reservation);
    const ended = reply.then(() => false, isUnavailable);
    for (const key of keys) last.set(key, ended);
    void ended.then(() => keys.forEach((key) => last.get(key) === ended && last.delete(key)));
    return reply;
  }

  async #runAfter(earlier: Promise<boolean[]>, plans: readonly Plan[], reservation: Reservation): Promise<Reply[]> {
    const startedAt = performance.now();
    // While the store is unavailable, the timeouts of a whole queue must not add up.
    if ((await earlier).includes(true) && performance.now() - startedAt > giveUpAfterMs) {
      throw new ReplyError('earlier commands for these keys could not be served; nothing was changed', 'TRYAGAIN');
    }
    const turns = plans.some(({ keys }) => keys.length > largeKeys) ? this.#largeTurns : this.#turns;
    await turns.begin(reservation.tenant);
    try {
      return await transact(this.#store, plans, reservation);
    } finally {
      turns.end();
    }
  }

  async #drain(key: string, queue: Waiting[]): Promise<void> {
    this.#queues.set(key, queue);
    while (queue.length > 0) {
      const turn = this.#turns.begin(queue[0]?.reservation.tenant);
      if (turn !== undefined) await turn;
      for (let batch = queue.splice(0, maxBatch); batch[0] !== undefined; ) {
        const plans = batch.map(({ plan }) => plan);
        const { reservation } = batch[0];
        try {
          const sums = plans.every(isSafeAddition) ? await this.#add(key, plans, reservation) : undefined;
          const replies = sums ?? (await transact(this.#store, plans, reservation));
          batch.forEach(({ resolve }, index) => resolve(replies[index] ?? null));
          break;
        } catch (error) {
          batch = rejectBatch(batch, error);
        }
      }
      this.#turns.end();
    }
    this.#queues.delete(key);
  }

  /** Returns undefined, and changes nothing, if the store's shortcut does not apply. */
  async #add(key: string, plans: readonly Plan[], reservation: Reservation): Promise<Reply[] | undefined> {
    const total = plans.reduce((sum, { adds = 0n }) => sum + adds, 0n);
    if (!isSafe(total)) return undefined;
    const last = await this.#store.add?.(bytesOf(key), Number(total), requestOptions(reservation));
    if (last === undefined) return undefined;
    let sum = BigInt(last) - total;
    return plans.map(({ adds = 0n }) => (sum += adds));
  }
}

export function needsLinearizable(): ReplyError {
  const kinds = 'conditions, counters, changes of a value or its expiry, and atomic commands on several keys';
  return new ReplyError(`unsupported in a database that is only eventually consistent: ${kinds} need a strong one`);
}

const isSafe = (number: bigint): boolean => -maxSafe <= number && number <= maxSafe;
const isSafeAddition = ({ adds }: Plan): boolean => adds !== undefined && isSafe(adds);

/** Returns the reads that shared the batch with a refused write. They run again: a full disk does not refuse reads. */
function rejectBatch(batch: readonly Waiting[], error: unknown): Waiting[] {
  const reads = batch.filter(({ plan }) => plan.effect === 'read');
  const isUnknown = error instanceof ReplyError && error.code === 'UNKNOWN';
  for (const { plan, reject } of batch) if (plan.effect !== 'read') reject(error);
  if (!isUnknown && reads.length < batch.length) return reads;
  // After an unknown outcome, a repeated read might see a write that its client sent later.
  const failure = isUnknown ? new ReplyError('the key could not be read', 'TRYAGAIN', { cause: error }) : error;
  for (const { reject } of reads) reject(failure);
  return [];
}

function isUnavailable(error: unknown): boolean {
  return error instanceof ReplyError && (error.code === 'TRYAGAIN' || error.code === 'UNKNOWN');
}
