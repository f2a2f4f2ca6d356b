/**
 * The common part of reading a value and reading a set of siblings. A read asks R replicas: the nearest for the
 * content, and the others for their version or digest. If they differ, it fetches what is missing and repairs the stale
 * owners. It answers only once N−R+1 owners hold the result. With 2R > N every later read then meets one of them, so
 * reads never go backwards (the write-back of Attiya, Bar-Noy and Dolev 1995; Cassandra calls it blocking read repair).
 * The next owner in the plan replaces one that fails, both for reading and for repair.
 */
import type { Version } from '../versions/version.ts';
import type { Receipt } from './receipt.ts';
import { checkPlan, distinctFallbacks, liveOwners, reachableServers, type ReplicaPlan } from './replica-plan.ts';
import { type Failure, primary, RequestLedger } from './request-ledger.ts';

export type ReadFailure = 'unavailable' | 'repair-incomplete' | 'timed-out';

/** `Found` is the content that the read returns, and that it sends to stale owners. */
export type QuorumReadResult<Found> =
  | ({ readonly outcome: 'found'; readonly receipt: Receipt } & Found)
  | { readonly outcome: 'absent' | ReadFailure; readonly receipt: Receipt };

type Want = 'value' | 'version';

/** `Hint` is the type of any additional effects that a subclass emits. */
export type QuorumReadEffect<Found, Hint = never> =
  | { readonly type: 'fetch'; readonly from: string; readonly want: Want }
  | ({ readonly type: 'repair'; readonly to: string } & Found)
  | { readonly type: 'answer'; readonly result: QuorumReadResult<Found> }
  | Hint;

/** An owner of the key, and its state in this read. */
export interface Owner<Mark> {
  readonly name: string;
  readonly isDown: boolean;
  isAsked: boolean;
  /** `told`: the owner has replied, and its reply counts towards R. */
  state: 'silent' | 'told' | 'failed';
  /** The version or digest that the owner holds, according to its reply and its confirmed repairs; `undefined` if it holds nothing. */
  mark: Mark | undefined;
  /** True while a request for its content is outstanding. */
  isAwaited: boolean;
  /**
   * The progress of repairing this owner with the content found so far. `refused` means that the owner's reply still counts towards R, but
   * that the owner will not store the repair.
   */
  repair: 'none' | 'sent' | 'acknowledged' | 'failed' | 'refused';
}

export abstract class QuorumRead<Mark, Found extends object, Hint = never> {
  protected readonly plan: ReplicaPlan;
  protected readonly ledger: RequestLedger;
  protected readonly owners: readonly Owner<Mark>[];
  /** All content received so far, merged. It is kept even if the replica that sent it has failed since. */
  protected found: Found | undefined;
  /** How many fallbacks answered or failed. */
  protected readonly others: { told: number; failed: number } = { told: 0, failed: 0 };
  /** The owners that failed only because they are busy. No fallback replaces them. */
  protected busy: readonly string[] = [];
  protected isLate = false;
  #answered = false;

  /** @param startedAt monotonic milliseconds, the origin of the receipt's latencies */
  constructor(plan: ReplicaPlan, startedAt: number) {
    checkPlan(plan);
    const { replicas, down = [] } = plan;
    this.plan = plan;
    this.ledger = new RequestLedger(plan, startedAt);
    this.owners = replicas.map((name) => ({
      name,
      isDown: down.includes(name),
      isAsked: false,
      state: 'silent',
      mark: undefined,
      isAwaited: false,
      repair: 'none',
    }));
  }

  get answered(): boolean {
    return this.#answered;
  }

  /** If too few servers are up, the read is `unavailable` and sends nothing. */
  start(): QuorumReadEffect<Found, Hint>[] {
    if (this.#answered) return [];
    const { needed } = this.plan;
    if (liveOwners(this.plan) < needed) {
      const reachable = reachableServers(this.plan);
      if (reachable < needed) return [this.#answer('unavailable', reachable)];
    }
    const asked = this.#askOwners(needed, false, 'version');
    return asked.length < needed ? [...asked, ...this.askOthers(needed - asked.length)] : asked;
  }

  /** Records that an owner refused a fetch or was unreachable. Its earlier replies no longer count towards R. */
  fail(replica: string, answer: Failure, reason: string, now: number): QuorumReadEffect<Found, Hint>[] {
    const owner = this.ownerThat(replica);
    if (owner === undefined || owner.state === 'failed') return [];
    this.ledger.answered(primary(replica), { answer, reason }, now);
    owner.state = 'failed';
    owner.mark = undefined;
    owner.isAwaited = false;
    if (owner.repair !== 'none' && owner.repair !== 'refused') owner.repair = 'failed';
    return this.goOnWithout();
  }

  /**
   * Hedges against a slow owner: asks one more owner, or one more holder of the missing content. The driver decides
   * when.
   */
  hedge(): QuorumReadEffect<Found, Hint>[] {
    if (this.#answered) return [];
    const asked = this.#askOwners(1, this.plan.sloppy !== true);
    if (asked.length > 0) return asked;
    const holder = this.missing()
      .flat()
      .find(({ isAwaited }) => !isAwaited);
    return holder === undefined ? [] : [this.#fetch(holder, 'value')];
  }

  /** Call this when the deadline has passed. The operation answers now, unless it has answered already. */
  expire(): QuorumReadEffect<Found, Hint>[] {
    if (this.#answered) return [];
    const isRepairing = this.got >= this.plan.needed && this.missing().length === 0;
    if (isRepairing && this.plan.sloppy === true) return [this.#answer('found')];
    return [this.#answer(isRepairing ? 'repair-incomplete' : 'timed-out')];
  }

  /** Returns one list for each value or set that the read still has to fetch: the owners that hold it. */
  protected abstract missing(): readonly (readonly Owner<Mark>[])[];

  /** True if an owner with this version or digest already holds all the content that the read has found. */
  protected abstract isFound(mark: Mark | undefined): boolean;

  /** Asks up to this many fallbacks. */
  protected askOthers(_count: number): QuorumReadEffect<Found, Hint>[] {
    return [];
  }

  /** Returns the owner with this name, or `undefined` if there is no such owner or the read is already answered. */
  protected ownerThat(name: string): Owner<Mark> | undefined {
    return this.#answered ? undefined : this.owners.find((owner) => owner.name === name);
  }

  protected told(owner: Owner<Mark>, mark: Mark | undefined, version: Version | undefined, now: number): void {
    owner.state = 'told';
    owner.mark = mark;
    this.ledger.answered(primary(owner.name), answerIn(version), now);
  }

  /** Records newer content, and resets the repairs, because the owners that were repaired with older content are stale again. */
  protected foundMore(found: Found): void {
    this.found = found;
    for (const owner of this.owners) owner.repair = 'none';
  }

  /** Records that a repair is durable at the owner, which now holds the version or digest `mark`. */
  protected confirmed(owner: Owner<Mark>, mark: Mark): QuorumReadEffect<Found, Hint>[] {
    owner.repair = 'acknowledged';
    owner.state = 'told';
    owner.mark = mark;
    return this.advance();
  }

  /**
   * Replaces a failed server. It prefers the next owner, then a fallback (if replies are missing), then an owner that is
   * believed down.
   */
  protected goOnWithout(): QuorumReadEffect<Found, Hint>[] {
    let asked = this.#askOwners(1);
    if (asked.length === 0 && this.got < this.plan.needed) asked = this.askOthers(1);
    if (asked.length === 0) asked = this.#askOwners(1, true);
    return [...asked, ...this.advance()];
  }

  protected advance(): QuorumReadEffect<Found, Hint>[] {
    const { needed, sloppy = false } = this.plan;
    if (this.got < needed) {
      const failed = this.#count(({ state }) => state === 'failed') + this.others.failed;
      const replaced = failed === 0 ? 0 : distinctFallbacks(this.plan).length;
      return this.owners.length - Math.max(failed - replaced, this.busy.length) < needed
        ? [this.#answer('unavailable')]
        : [];
    }
    const missing = this.missing();
    if (missing.length > 0) return missing.flatMap((holders) => this.#fetchFromOne(holders));
    if (this.found === undefined) return [this.#answer('absent')];
    const effects = this.#repairWith(this.found);
    if (this.#holders() >= this.#holdersNeeded()) effects.push(this.#answer('found'));
    else if (this.#count((owner) => this.#mayHold(owner)) < this.#holdersNeeded()) {
      effects.push(this.#answer(sloppy ? 'found' : 'repair-incomplete'));
    }
    return effects;
  }

  /** The number of distinct servers whose answers count towards R. */
  protected get got(): number {
    return this.#count(({ state }) => state === 'told') + this.others.told;
  }

  /**
   * How many owners must hold the result before the read answers. With 2R ≤ N this is 0, because such reads are not monotonic
   * anyway.
   */
  #holdersNeeded(): number {
    const { replicas, needed } = this.plan;
    return 2 * needed > replicas.length ? replicas.length - needed + 1 : 0;
  }

  /** Counts the owners that are known to hold all the content found so far. */
  #holders(): number {
    return this.#count(({ state, mark }) => state === 'told' && this.isFound(mark));
  }

  /**
   * True if the owner holds the result or may still get it. A sloppy read does not wait for owners that are late or
   * down.
   */
  #mayHold(owner: Owner<Mark>): boolean {
    if (owner.state === 'told') return owner.repair !== 'refused' || this.isFound(owner.mark);
    return owner.state === 'silent' && !(this.plan.sloppy === true && (this.isLate || owner.isDown));
  }

  #count(counts: (owner: Owner<Mark>) => boolean): number {
    let count = 0;
    for (const owner of this.owners) if (counts(owner)) count += 1;
    return count;
  }

  /** Fetches the content from one holder, unless a fetch is already outstanding. */
  #fetchFromOne(holders: readonly Owner<Mark>[]): QuorumReadEffect<Found, Hint>[] {
    const [holder] = holders;
    return holder === undefined || holders.some(({ isAwaited }) => isAwaited) ? [] : [this.#fetch(holder, 'value')];
  }

  /** Sends each stale owner one repair. An owner that failed and then replied without the content gets the repair again. */
  #repairWith(found: Found): QuorumReadEffect<Found, Hint>[] {
    const repairs: QuorumReadEffect<Found, Hint>[] = [];
    for (const owner of this.owners) {
      if (owner.state !== 'told' || this.isFound(owner.mark)) continue;
      if (owner.repair !== 'none' && owner.repair !== 'failed') continue;
      owner.repair = 'sent';
      repairs.push({ type: 'repair', to: owner.name, ...found });
    }
    return repairs;
  }

  /**
   * Asks up to `count` owners that were not asked yet. The first is asked for its content, and the others for the part that
   * `want` names.
   */
  #askOwners(count: number, evenDown = false, want: Want = 'value'): QuorumReadEffect<Found, Hint>[] {
    const asked: QuorumReadEffect<Found, Hint>[] = [];
    for (const owner of this.owners) {
      if (asked.length === count) break;
      if (!owner.isAsked && (evenDown || !owner.isDown)) {
        asked.push(this.#fetch(owner, asked.length === 0 ? 'value' : want));
      }
    }
    return asked;
  }

  #fetch(owner: Owner<Mark>, want: Want): QuorumReadEffect<Found, Hint> {
    owner.isAsked = true;
    if (want === 'value') owner.isAwaited = true;
    this.ledger.asked(primary(owner.name));
    return { type: 'fetch', from: owner.name, want };
  }

  #answer(outcome: 'found' | 'absent' | ReadFailure, reachable?: number): QuorumReadEffect<Found, Hint> {
    this.#answered = true;
    const { needed } = this.plan;
    const { found, got, others } = this;
    const mode = got - others.told < needed && others.told > 0 ? 'sloppy' : 'strict';
    const repairs = {
      sent: this.#count(({ repair }) => repair !== 'none'),
      acknowledged: this.#count(({ repair }) => repair === 'acknowledged'),
      needed: found === undefined ? 0 : this.#holdersNeeded(),
      held: found === undefined ? 0 : this.#holders(),
    };
    const receipt = this.ledger.receipt({ mode, got: reachable ?? Math.min(got, needed) }, repairs);
    if (outcome !== 'found') return { type: 'answer', result: { outcome, receipt } };
    if (found === undefined) throw new TypeError('a read with the outcome found must have a value');
    return { type: 'answer', result: { outcome, ...found, receipt } };
  }
}

export function answerIn(
  version: Version | undefined,
): { readonly answer: 'absent' } | { readonly answer: 'held'; readonly version: Version } {
  return version === undefined ? { answer: 'absent' } : { answer: 'held', version };
}
