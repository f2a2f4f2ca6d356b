/**
 * One read at its coordinator: it returns the newest value among R replicas, as {@link QuorumRead} describes. If fewer
 * than R owners are up or reply, a sloppy read counts fallbacks, which reply from their hints. If too few owners are
 * left to hold the result, a sloppy read still answers, and the receipt says so.
 *
 * It is a synchronous state machine: the driver carries out the effects in order, and passes the replies in. `Value` is
 * opaque.
 */
import { checkNumber, checkReply } from '../base/arguments.ts';
import { checkVersion, compareVersions, type Version } from '../versions/version.ts';
import { answerIn, type Owner, QuorumRead, type QuorumReadEffect, type QuorumReadResult } from './quorum-read.ts';
import { distinctFallbacks } from './replica-plan.ts';
import { type Failure, fallback } from './request-ledger.ts';

export type { ReadFailure } from './quorum-read.ts';

/**
 * The version of a write that an owner holds. Two coordinators may have given the same write different expiry deadlines,
 * because each counts from the time at which it received the write. Reads and replicas both treat the record with the earlier
 * deadline as newer.
 */
export interface HeldVersion extends Version {
  /** When the value expires, in milliseconds since 1970; never if absent. */
  readonly deadline?: number | undefined;
}

/** A replica's state: nothing (no version, whatever the value is), a version, or a version with its value. */
export interface Held<Value> {
  readonly version: HeldVersion | undefined;
  readonly value?: Value;
}

interface Found<Value> {
  readonly version: HeldVersion;
  readonly value: Value;
}

/**
 * - `found`, `absent`: the newest of R answers, and N−R+1 owners hold it (when 2R > N), or the receipt's `repairs` say
 *   that fewer do, in a sloppy read.
 * - `unavailable`: fewer than R servers can answer.
 * - `repair-incomplete`: R answered a strict read, but by the deadline too few owners had confirmed the newest version.
 * - `timed-out`: fewer than R answered by the deadline, or the newest value itself had not come.
 */
export type ReadResult<Value> = QuorumReadResult<{ readonly version: Version; readonly value: Value }>;

/** Asks a fallback for its newest hint for the key, with the value. */
interface FetchHint {
  readonly type: 'fetch-hint';
  readonly from: string;
}

export type ReadEffect<Value> = QuorumReadEffect<{ readonly version: Version; readonly value: Value }, FetchHint>;

export class ReadOperation<Value> extends QuorumRead<HeldVersion, Found<Value>, FetchHint> {
  /** The highest number of silent owners that was passed to `late`. */
  #silent = 0;

  /** Handles an owner's reply. A delayed duplicate does not undo a repair that the same owner has confirmed since. */
  receive(replica: string, held: Held<Value>, now: number): ReadEffect<Value>[] {
    const { version, value } = checkedHeld(held);
    const owner = this.ownerThat(replica);
    if (owner === undefined) return [];
    if (value !== undefined || version === undefined) owner.isAwaited = false;
    if (compareHeld(version, owner.mark) < 0) return [];
    this.told(owner, version, version, now);
    this.#keepNewest(version, value);
    return this.advance();
  }

  /** Handles a fallback's reply: its newest hint for the key, for any owner, or nothing. */
  receiveHint(from: string, held: Held<Value>, now: number): ReadEffect<Value>[] {
    const { version, value } = checkedHeld(held);
    const known = this.#hintOf(from);
    if (known === undefined) return [];
    if (known === 'refused' || known === 'unreachable') this.others.failed -= 1;
    if (known !== 'held' && known !== 'absent') this.others.told += 1;
    this.ledger.answered(fallback(from), answerIn(version), now);
    this.#keepNewest(version, value);
    return this.advance();
  }

  /**
   * Records that a repair is durable at `replica`, which now holds `held`: the repaired version or a newer one. A newer one counts as
   * holding the result, and is not fetched. It arrived after R replicas had replied, and fetching it would let a stream of writes keep the
   * read from ending.
   */
  repaired(replica: string, held: Version): ReadEffect<Value>[] {
    const { found } = this;
    const owner = this.ownerThat(replica);
    if (found === undefined || owner === undefined || owner.repair === 'none') return [];
    return compareVersions(held, found.version) < 0 ? [] : this.confirmed(owner, found.version);
  }

  /**
   * Records that an owner refused a repair or was unreachable. Its reply still counts towards R, but it will not hold the newest version.
   */
  repairFailed(replica: string): ReadEffect<Value>[] {
    const owner = this.ownerThat(replica);
    if (owner?.repair !== 'sent') return [];
    owner.repair = 'refused';
    return this.goOnWithout();
  }

  /** Like `fail`, for a fallback. */
  hintFailed(from: string, answer: Failure, reason: string, now: number): ReadEffect<Value>[] {
    if (this.#hintOf(from) !== 'pending') return [];
    this.ledger.answered(fallback(from), { answer, reason }, now);
    this.others.failed += 1;
    return this.goOnWithout();
  }

  /**
   * Marks the owners that have not replied as late. A sloppy read then asks one fallback for each missing reply, and no
   * longer waits for late owners to hold the result.
   * @param silent the number of owners that fallbacks may replace, over all calls. Default: all
   */
  late(silent: number = this.owners.length): ReadEffect<Value>[] {
    if (this.answered || this.plan.sloppy !== true) return [];
    this.isLate = true;
    this.#silent = Math.max(this.#silent, silent);
    return [...this.askOthers(this.plan.needed - this.got), ...this.advance()];
  }

  /**
   * Call this before `fail` if an owner is only busy. No fallback replaces a busy owner, which may hold a write that no fallback
   * has.
   */
  markBusy(owner: string): void {
    if (!this.busy.includes(owner)) this.busy = [...this.busy, owner];
  }

  /** Each owner that is down, has failed or is silent may be replaced by one fallback. */
  protected override askOthers(count: number): ReadEffect<Value>[] {
    const fallbacks = distinctFallbacks(this.plan);
    const unasked = fallbacks.filter((server) => !this.ledger.hasAsked(fallback(server)));
    const away = this.owners.filter(
      ({ name, isDown, state }) => (isDown || state === 'failed') && !this.busy.includes(name),
    );
    const replaced = fallbacks.length - unasked.length - this.others.failed;
    return unasked.slice(0, Math.max(0, Math.min(count, away.length + this.#silent - replaced))).map((from) => {
      this.ledger.asked(fallback(from));
      return { type: 'fetch-hint', from };
    });
  }

  /** Returns the holders of the newest version if only its version is known, and not yet its value. */
  protected override missing(): readonly (readonly Owner<HeldVersion>[])[] {
    let newest = this.found?.version;
    for (const { mark } of this.owners) if (compareHeld(mark, newest) > 0) newest = mark;
    return this.isFound(newest) ? [] : [this.owners.filter(({ mark }) => compareHeld(mark, newest) === 0)];
  }

  protected override isFound(version: HeldVersion | undefined): boolean {
    return compareHeld(version, this.found?.version) === 0;
  }

  #hintOf(from: string): string | undefined {
    return this.answered ? undefined : this.ledger.answerOf(fallback(from))?.answer;
  }

  #keepNewest(version: HeldVersion | undefined, value: Value | undefined): void {
    if (version === undefined || value === undefined) return;
    if (compareHeld(version, this.found?.version) > 0) this.foundMore({ version, value });
  }
}

function checkedHeld<Value>(held: Held<Value>): Held<Value> {
  checkReply(held);
  const { version } = held;
  if (version !== undefined) checkVersion(version);
  if (version?.deadline !== undefined) checkNumber('deadline', version.deadline);
  return held;
}

/** Like `compareVersions`. `undefined` sorts before every version. */
function compareHeld(a: HeldVersion | undefined, b: HeldVersion | undefined): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  return compareVersions(a, b) || (b.deadline ?? forEver) - (a.deadline ?? forEver);
}

const forEver = Number.MAX_SAFE_INTEGER;
