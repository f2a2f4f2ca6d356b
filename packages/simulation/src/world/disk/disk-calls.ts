/**
 * Executes the disk calls of one incarnation. Each takes effect in the page cache at once, and returns after the disk's
 * latency. If the incarnation dies meanwhile, the call never returns, and the crash keeps or undoes its effect.
 */
import type { Incarnation } from '../kernel/incarnation.ts';
import type { Scheduler } from '../kernel/scheduler.ts';
import type { SeededRandom } from '../kernel/seeded-random.ts';
import type { Trace } from '../kernel/trace.ts';
import type { DiskOptions } from './disk-options.ts';

export type DiskCallKind =
  | 'open'
  | 'list'
  | 'create-directory'
  | 'rename'
  | 'link'
  | 'remove'
  | 'remove-directory'
  | 'exists'
  | 'sync-directory'
  | 'lock'
  | 'size'
  | 'read'
  | 'write'
  | 'truncate'
  | 'sync'
  | 'close';

export type DiskCallListener = (kind: DiskCallKind, path: string) => void;

export interface DiskCallsDependencies {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly random: SeededRandom;
  readonly options: DiskOptions;
  readonly stalls: { admit(kind: DiskCallKind, proceed: (delayMs: number) => void): void };
  readonly incarnation: Incarnation;
  /** The machine's name in the trace. */
  readonly owner: string;
  /** Called after each call has taken effect and before it returns, which is the best moment to cut the power. */
  readonly listener: DiskCallListener;
  /** Called for each blocking call. */
  readonly blocked?: (path: string) => void;
}

/** The processor time of a call, in milliseconds. */
const callCostMs = 0.01;

export class DiskCalls {
  readonly #dependencies: DiskCallsDependencies;

  constructor(dependencies: DiskCallsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * @param effect changes the page cache. If it throws, the call fails.
   * @param completion runs when the call returns, for example to make synced bytes durable
   */
  call<Effect, Result>(
    kind: DiskCallKind,
    path: string,
    effect: () => Effect,
    completion: (effect: Effect) => Result,
    bytes?: readonly Uint8Array[],
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const { incarnation, listener, stalls } = this.#dependencies;
      if (!incarnation.alive) return;
      incarnation.spend(callCostMs);
      this.#record(kind, path, bytes);
      const outcome = attempt(effect);
      listener(kind, path);
      const end = (): void => (outcome.failed ? reject(outcome.error) : resolve(completion(outcome.value)));
      stalls.admit(kind, (delayMs) => incarnation.runAfter(delayMs + this.#latency(kind), end));
    });
  }

  /** Executes a blocking call. */
  callSync<Result>(kind: DiskCallKind, path: string, effect: () => Result): Result {
    this.#record(kind, path);
    this.#dependencies.blocked?.(path);
    return effect();
  }

  #record(kind: DiskCallKind, path: string, bytes: readonly Uint8Array[] = []): void {
    const { trace, scheduler, owner } = this.#dependencies;
    trace.record(scheduler.now, `disk-${kind}`, `${owner}:${path}`);
    for (const chunk of bytes) trace.record(scheduler.now, 'chunk', '', chunk);
  }

  #latency(kind: DiskCallKind): number {
    const { random, options } = this.#dependencies;
    const syncs = kind === 'sync' || kind === 'sync-directory';
    const time = random.exponential(syncs ? options.syncMs : options.callMs);
    const stalls = random.chance(options.stallChance);
    const { slowReadChance = 0, slowReadMs = 0 } = options;
    if (kind === 'read' && slowReadChance > 0 && random.chance(slowReadChance))
      return time + random.exponential(slowReadMs);
    return time + (syncs && stalls ? random.exponential(options.stallMs) : 0);
  }
}

type Attempt<T> = { readonly failed: false; readonly value: T } | { readonly failed: true; readonly error: Error };

function attempt<T>(work: () => T): Attempt<T> {
  try {
    return { failed: false, value: work() };
  } catch (error) {
    return { failed: true, error: error instanceof Error ? error : new Error(String(error)) };
  }
}
