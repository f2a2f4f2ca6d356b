/**
 * One write at its coordinator. It is sent to every owner at once, and answered when W distinct servers have stored it
 * durably (Dynamo §4.5). If an owner is down, fails or is late, another server keeps the write as a hint until the
 * owner is back (§4.6). In a sloppy write this is a fallback, which counts towards W. If there is none, and in a strict
 * write, the coordinator keeps the hint, which does not count. Nor does a fallback count on a machine that already holds
 * a counted copy, because the two would be lost together.
 *
 * It is a synchronous state machine: the driver carries out its effects and passes the replies in. After the `answer`
 * effect, further acknowledgements are neither awaited nor cancelled. The operation continues only to place hints for
 * owners that fail or stay late, until every owner has the write or a hint, or until it expires: see
 * {@link WriteOperation.over}.
 */
import { checkVersion, compareVersions, newerOf, type Version } from '../versions/version.ts';
import type { Receipt, ReplicaAnswer } from './receipt.ts';
import { checkPlan, countedFallbacks, type ReplicaPlan } from './replica-plan.ts';
import { type Failure, fallback, type Part, primary, RequestLedger } from './request-ledger.ts';

/**
 * - `applied`: W distinct servers have stored it durably, and none that replied holds a newer version.
 * - `superseded`: W servers replied likewise, but a newer version, the `winner`, won.
 * - `rejected`: nothing was stored, because nothing was sent or every server refused.
 * - `unknown`: it may have been stored, or may be stored later. The receipt names the servers known to hold it.
 */
export type WriteOutcome = 'applied' | 'superseded' | 'rejected' | 'unknown';

export interface WriteResult {
  readonly outcome: WriteOutcome;
  readonly version: Version;
  /** The newer version that won, when the outcome is `superseded`. */
  readonly winner?: Version;
  /**
   * False for a `superseded` write that was sloppy or has 2W ≤ N. Two write quorums need not overlap then, so the
   * `winner` may itself have lost to an acknowledged version that none of the replying servers holds. In either case
   * reads may return the loser until repair has spread the winner.
   */
  readonly certain: boolean;
  /** Why a write is `rejected` or `unknown`. */
  readonly reason?: WriteFailure;
  readonly receipt: Receipt;
}

/**
 * - `too-few-replicas`: fewer than W servers can still reply.
 * - `deadline`: time ran out first.
 * - `refused`: every server refused.
 * - `context-full`: the context of a set of siblings has no room for another actor.
 *
 * The others apply to sets of siblings: see the `SiblingErrorCode` of the same name. A write of any kind is
 * `write-too-old` if it is no longer known whether it was applied before.
 */
export type WriteFailure =
  | 'too-few-replicas'
  | 'deadline'
  | 'refused'
  | 'too-many-siblings'
  | 'write-too-old'
  | 'invalid-context'
  | 'context-full';

export type WriteEffect =
  | { readonly type: 'send'; readonly to: string }
  /** `to` must keep the write until `intendedOwner` has it. */
  | { readonly type: 'hint'; readonly to: string; readonly intendedOwner: string }
  | { readonly type: 'answer'; readonly result: WriteResult };

/** An owner of the key, and the server that keeps its hint. */
interface Owner {
  readonly name: string;
  /** True once the write, or a hint for it, is durable. */
  isProvided: boolean;
  /**
   * The server that was asked to keep this owner's hint, and has not failed. If no fallback is left or the write has
   * expired, this is the coordinator. It gets the hint once the write can no longer be `rejected`.
   */
  keeper: string | undefined;
}

const none: readonly string[] = [];

export class WriteOperation {
  readonly #plan: ReplicaPlan;
  readonly #version: Version;
  readonly #ledger: RequestLedger;
  readonly #owners: readonly Owner[];
  readonly #fallbacks: readonly string[];
  /**
   * The fallbacks that have not been asked. Before the write is answered, each server gets only one request, so none counts twice towards
   * W.
   */
  #spare: readonly string[];
  readonly #durableOwners: string[] = [];
  #durableFallbacks = none;
  /** The servers that are down or have failed, and have not stored the write since. */
  #failed: readonly string[];
  #busy = none;
  #winner: Version | undefined;
  #answered = false;
  #over = false;

  /** @param startedAt monotonic milliseconds, the origin of the receipt's latencies */
  constructor(plan: ReplicaPlan, version: Version, startedAt: number) {
    checkPlan(plan);
    checkVersion(version);
    this.#plan = plan;
    this.#version = version;
    this.#ledger = new RequestLedger(plan, startedAt);
    this.#owners = plan.replicas.map((name) => ({ name, isProvided: false, keeper: undefined }));
    this.#fallbacks = this.#spare = countedFallbacks(plan);
    this.#failed = plan.down ?? none;
  }

  get answered(): boolean {
    return this.#answered;
  }

  /**
   * True once there will be no more effects: the write or a hint is durable for every owner, or the write has expired.
   */
  get over(): boolean {
    return this.#over || (this.#answered && this.#owners.every(({ isProvided }) => isProvided));
  }

  /** When too few servers are up the write is rejected, and nothing is sent. */
  start(): WriteEffect[] {
    if (this.#answered) return [];
    const { down = none } = this.#plan;
    if (!this.#mayBeMet()) return this.#answer('rejected', 'too-few-replicas', this.#possibleCopies());
    const effects: WriteEffect[] = [];
    for (const { name: to } of this.#owners) {
      if (down.includes(to)) continue;
      this.#ledger.asked(primary(to));
      effects.push({ type: 'send', to });
    }
    if (down.length === 0) return effects;
    return [...effects, ...this.#owners.flatMap((owner) => (down.includes(owner.name) ? this.#provideFor(owner) : []))];
  }

  /**
   * Records that an owner has durably stored `held`: this version or a newer one. An older version would mean that it did not store the
   * write, and is ignored. So is a reply that is older than the owner's previous one.
   */
  acknowledge(owner: string, held: Version, now: number): WriteEffect[] {
    return this.#stored(primary(owner), held, now);
  }

  /** Like `acknowledge`, for the hint that `keeper` keeps for `intendedOwner`. */
  hinted(keeper: string, intendedOwner: string, held: Version, now: number): WriteEffect[] {
    const part = fallback(keeper, intendedOwner);
    return this.#ledger.hasAsked(part) ? this.#stored(part, held, now) : [];
  }

  /**
   * Records that an owner refused (it did nothing), or could not be reached (it may have stored the write). The refusal of a retry does not
   * override an earlier `unreachable`, and no failure overrides an acknowledgement.
   */
  fail(owner: string, answer: Failure, reason: string, now: number): WriteEffect[] {
    return this.#lost(primary(owner), { answer, reason }, now);
  }

  /**
   * Like `fail`, for the hint that `keeper` was asked to keep for `intendedOwner`. The next fallback is asked instead.
   */
  hintFailed(keeper: string, intendedOwner: string, answer: Failure, reason: string, now: number): WriteEffect[] {
    const part = fallback(keeper, intendedOwner);
    return this.#ledger.hasAsked(part) ? this.#lost(part, { answer, reason }, now) : [];
  }

  /**
   * Marks the owners that have not replied as late; they may still reply. If the write needs more replies, fallbacks keep hints for these
   * owners, and these hints count towards W. Other hints wait until the write expires: owners are late when they are busy, and hints would
   * give them more work.
   * @param silent the owners that a fallback may replace. Default: all that have not replied
   */
  late(silent: readonly string[] = this.awaited): WriteEffect[] {
    if (this.#answered) return [];
    const late = this.#owners.filter(({ name, keeper }) => keeper === undefined && silent.includes(name));
    return late.slice(0, this.#spare.length).flatMap((owner) => this.#provideFor(owner));
  }

  /** The owners that were asked, and have neither replied nor failed. */
  get awaited(): string[] {
    const isAwaited = ({ name, isProvided }: Owner): boolean =>
      !isProvided && this.#ledger.answerOf(primary(name))?.answer === 'pending';
    return this.#owners.filter(isAwaited).map(({ name }) => name);
  }

  /**
   * Call this before {@link fail} if an owner is only busy. No fallback replaces a busy owner, because reads would still ask
   * that owner and miss the write.
   */
  markBusy(owner: string): void {
    const isReplaced = this.#owners.some(({ name, keeper }) => name === owner && keeper !== undefined);
    if (!isReplaced && !this.#busy.includes(owner)) this.#busy = [...this.#busy, owner];
  }

  /**
   * Call this when the deadline has passed, or when the write is answered and late owners get no more time. The coordinator keeps a hint
   * for every owner that has neither the write nor a hint.
   */
  expire(): WriteEffect[] {
    if (this.#over) return [];
    for (const owner of this.#owners) owner.keeper = this.#plan.coordinator;
    const reason = this.#mayBeMet() ? 'deadline' : 'too-few-replicas';
    const effects = this.#answered ? this.#askCoordinator() : this.#answer('unknown', reason);
    this.#over = true;
    return effects;
  }

  /** Returns the owner that a request concerns: the replica itself, or the intended owner if the request is a hint. */
  #ownerOf({ replica, hintFor = replica }: Part): Owner | undefined {
    return this.#owners.find(({ name }) => name === hintFor);
  }

  #stored(part: Part, held: Version, now: number): WriteEffect[] {
    const owner = this.#ownerOf(part);
    if (this.#over || owner === undefined) return [];
    const known = this.#ledger.answerOf(part);
    if (compareVersions(held, known?.version ?? this.#version) < 0) return [];
    owner.isProvided = true;
    if (this.#answered) return [];
    const superseded = compareVersions(held, this.#version) > 0;
    this.#ledger.answered(part, { answer: superseded ? 'superseded' : 'applied', version: held }, now);
    if (superseded) this.#winner = newerOf(this.#winner, held);
    if (hasFailed(known)) this.#failed = this.#failed.filter((server) => server !== part.replica);
    if (isDurable(known)) return this.#settle();
    if (part.role === 'primary') this.#durableOwners.push(part.replica);
    else this.#durableFallbacks = [...this.#durableFallbacks, part.replica];
    return this.#settle();
  }

  #lost(part: Part, answer: Pick<ReplicaAnswer, 'answer' | 'reason'>, now: number): WriteEffect[] {
    const owner = this.#ownerOf(part);
    const known = this.#ledger.answerOf(part);
    if (this.#over || owner === undefined || isDurable(known) || known?.answer === 'unreachable') return [];
    this.#ledger.answered(part, answer, now);
    if (!hasFailed(known)) this.#failed = [...this.#failed, part.replica];
    if (part.role === 'fallback' && owner.keeper === part.replica) owner.keeper = undefined;
    const hints = this.#provideFor(owner);
    return this.#answered ? hints : [...hints, ...this.#settle()];
  }

  /** Finds a server to keep a hint for the owner, unless the owner already has the write or a keeper. */
  #provideFor(owner: Owner): WriteEffect[] {
    if (owner.isProvided || owner.keeper !== undefined) return [];
    const to = this.#busy.includes(owner.name) ? undefined : this.#takeFallback(owner);
    if (to !== undefined) return [this.#hand(to, owner)];
    owner.keeper = this.#plan.coordinator;
    return this.#answered ? this.#askCoordinator() : [];
  }

  /**
   * Picks a spare fallback. It prefers one whose copy will count towards W, because its machine has no other owner or keeper of this write.
   */
  #takeFallback(replaced: Owner): string | undefined {
    const { machineOf = ownMachine } = this.#plan;
    const reliedOn = this.#owners.flatMap((owner) => {
      if (owner === replaced) return [];
      if (this.#durableOwners.includes(owner.name)) return owner.name;
      return owner.keeper ?? (this.#failed.includes(owner.name) ? [] : owner.name);
    });
    const taken = new Set(reliedOn.map(machineOf));
    const chosen = this.#spare.find((server) => !taken.has(machineOf(server))) ?? this.#spare[0];
    this.#spare = this.#spare.filter((server) => server !== chosen);
    return chosen;
  }

  /** The coordinator is asked once for each owner. If it cannot keep the hint, no other server is left. */
  #askCoordinator(): WriteEffect[] {
    const { coordinator } = this.#plan;
    const hints: WriteEffect[] = [];
    for (const owner of this.#owners) {
      if (coordinator === undefined || owner.keeper !== coordinator || owner.isProvided) continue;
      if (!this.#ledger.hasAsked(fallback(coordinator, owner.name))) hints.push(this.#hand(coordinator, owner));
    }
    return hints;
  }

  #hand(to: string, owner: Owner): WriteEffect {
    this.#ledger.asked(fallback(to, owner.name));
    owner.keeper = to;
    return { type: 'hint', to, intendedOwner: owner.name };
  }

  #got(): number {
    return this.#countCopies(this.#durableOwners, this.#durableFallbacks);
  }

  #mayBeMet(): boolean {
    const { replicas, needed } = this.#plan;
    if (replicas.length - this.#busy.length < needed) return false;
    return replicas.length - this.#failed.length >= needed || this.#possibleCopies() >= needed;
  }

  /** Counts the copies that would count towards W if every server that has not failed stored the write. */
  #possibleCopies(): number {
    const mayStore = (server: string): boolean => !this.#failed.includes(server);
    return this.#countCopies(this.#plan.replicas.filter(mayStore), this.#fallbacks.filter(mayStore));
  }

  /** Counts copies towards W. Each owner counts. Fallbacks count once per machine, and only on machines without one of these owners. */
  #countCopies(owners: readonly string[], fallbacks: readonly string[]): number {
    if (fallbacks.length === 0) return owners.length;
    const { machineOf = ownMachine } = this.#plan;
    const machines = new Set(fallbacks.map(machineOf));
    for (const owner of owners) machines.delete(machineOf(owner));
    return owners.length + machines.size;
  }

  /**
   * A write that can no longer succeed still waits for the outstanding replies. The receipt should name every holder,
   * and only the last refusal proves that nothing was stored.
   */
  #settle(): WriteEffect[] {
    if (this.#got() >= this.#plan.needed) return this.#answer(this.#winner === undefined ? 'applied' : 'superseded');
    if (this.#mayBeMet() || this.#ledger.hasPending()) return [];
    if (this.#ledger.everyoneRefused()) return this.#answer('rejected', 'refused');
    return this.#answer('unknown', 'too-few-replicas');
  }

  #answer(outcome: WriteOutcome, reason?: WriteFailure, got: number = this.#got()): WriteEffect[] {
    this.#answered = true;
    this.#over = outcome === 'rejected';
    const { needed, replicas } = this.#plan;
    const mode = this.#durableOwners.length < needed && this.#durableFallbacks.length > 0 ? 'sloppy' : 'strict';
    const hints = this.#over ? [] : this.#askCoordinator();
    const result: { -readonly [Name in keyof WriteResult]: WriteResult[Name] } = {
      outcome,
      version: this.#version,
      certain: outcome !== 'superseded' || (mode === 'strict' && 2 * needed > replicas.length),
      receipt: this.#ledger.receipt({ mode, got }),
    };
    if (outcome === 'superseded' && this.#winner !== undefined) result.winner = this.#winner;
    if (reason !== undefined) result.reason = reason;
    return [{ type: 'answer', result }, ...hints];
  }
}

function ownMachine(server: string): string {
  return server;
}

function isDurable(known: ReplicaAnswer | undefined): boolean {
  return known?.answer === 'applied' || known?.answer === 'superseded';
}

function hasFailed(known: ReplicaAnswer | undefined): boolean {
  return known?.answer === 'refused' || known?.answer === 'unreachable' || known?.answer === 'down';
}
