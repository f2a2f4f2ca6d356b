/**
 * Takes all members through the steps of one erasure pass. It polls them, and begins the next step once all have finished the present one:
 *
 * 1. `announce`: every member learns the id of the pass. A later request gets a higher id, so this pass cannot pass for its answer.
 * 2. `survey`: the members report their stamps and epochs. These cover every deletion that was acknowledged before step 1.
 * 3. `hints`, `compare`: all owners get these deletions.
 * 4. `expire`, `compare-again`: all owners get the writes that remove expired values.
 * 5. `rewrite`: no live record has a deleted value any more, so each member rewrites its own files.
 *
 * The order of the steps proves this, and no clock does. A move before the last step ends the pass, and the leader begins another.
 */
import {
  type ErasureHold,
  type ErasurePass,
  type ErasurePoll,
  type ErasureProgress,
  type ErasureReport,
  erasureSteps,
  maxErasureHolds,
} from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { StateOf } from '../../base/member-state.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { mergeIndexKeys } from './deleted-index-keys.ts';
import { down } from './holds.ts';

export interface PassLeaderParts extends Uses<'clock' | 'options' | 'self'> {
  readonly handshake: Handshake;
  readonly peers: PeerRequests;
  readonly stateOf: StateOf;
  readonly topology: () => PlacedTopology;
}

/** A completed pass, as a poll announces it. */
export type Completion = Pick<ErasurePoll, 'completed' | 'indexKeys'>;

/**
 * `again`: this pass cannot complete. `stuck`: this pass has waited so long that a new one must begin, to cover the later
 * deletions too.
 */
export type PollOutcome = 'advanced' | 'waiting' | 'again' | 'stuck' | Completion;

export const noProgress: ErasureProgress = { percent: 0, bytesWritten: 0, holds: [] };

const answerWithinMs = 2000;
/** A requested pass waits this long for a lasting obstacle. Then the members rewrite their files anyway. */
const requestPatienceMs = 10_000;
/**
 * A pass waits for a step for this fraction of `eraseWithinMs`, one day by default. Then the members rewrite their files
 * anyway.
 */
const patienceShare = 1 / 30;
/**
 * In a periodic pass, the members rewrite their files in this many groups, one after the other, so that most replicas of
 * a key are undisturbed.
 */
const turns = 3;

/** True if the member can be asked. */
export function takesPart(parts: Pick<PassLeaderParts, 'handshake' | 'stateOf'>, member: string): boolean {
  return parts.handshake.hasGreeted(member) && parts.stateOf(member) !== 'down';
}

export function holdOfAbsent(parts: Pick<PassLeaderParts, 'topology'>, member: string): ErasureHold {
  const name = parts.topology().member(member)?.name ?? member;
  return { member, ...down(name) };
}

export class PassLeader {
  pass: ErasurePass;
  /** When the present step began, in monotonic milliseconds. */
  stepBegunAt: number;
  readonly #parts: PassLeaderParts;
  readonly #mayBePartial: () => boolean;
  #progress = noProgress;
  /** The most bytes that each member has reported. */
  readonly #written = new Map<string, number>();
  /** The members that did not answer when the pass became partial. */
  #away: readonly string[] = [];
  #blockedSince = Infinity;
  #turn = 0;

  /** @param mayBePartial false if the members have rewritten their files in a partial pass lately */
  constructor(parts: PassLeaderParts, pass: ErasurePass, mayBePartial: () => boolean) {
    this.#parts = parts;
    this.#mayBePartial = mayBePartial;
    this.pass = pass;
    this.stepBegunAt = parts.clock.monotonicMs();
  }

  /**
   * A request never cancels the running pass. The request has to wait for that pass to end, so the speed limit of the
   * pass is lifted.
   */
  hurryFor(requestId: number): void {
    if (requestId > this.pass.requestId) this.pass = { ...this.pass, requestId };
  }

  /**
   * Polls all members once.
   * @param completion the last completed pass that the leader knows
   * @param heard is called with each report
   */
  async poll(completion: Completion, heard: (report: ErasureReport) => void): Promise<PollOutcome> {
    const { clock, options, peers, topology } = this.#parts;
    const { pass } = this;
    const turnOf = this.#turns();
    const replies = await peers.askAll(
      this.#members().filter((member) => takesPart(this.#parts, member)),
      (member) => {
        const mayRewrite = turnOf(member) <= this.#turn;
        return {
          type: 'erasure-poll',
          pass,
          mayRewrite,
          progress: this.#progress,
          ...completion,
        } as const;
      },
      answerWithinMs,
    );
    const members = this.#members();
    const reports = members.flatMap((member) => replies.get(member) ?? []);
    const absent = members.filter((member) => !replies.has(member));
    for (const report of reports) heard(report);
    if (reports.some((report) => report.pass?.id !== pass.id || report.pass.leader !== pass.leader)) return 'again';
    this.#sumUp(replies, absent, members.length);
    const isDone = absent.length === 0 && reports.every(({ isStepDone }) => isStepDone);
    if (pass.step !== 'rewrite') {
      const isSurveyed = erasureSteps.indexOf(pass.step) > erasureSteps.indexOf('survey');
      if (isSurveyed && reports.some(({ movedEpoch }) => movedEpoch > pass.epoch)) return 'again';
      return isDone ? this.#advance(reports) : this.#waitOrSkip(absent);
    }
    const isSettled = ({ isStepDone, progress }: ErasureReport): boolean => isStepDone || progress.holds.length > 0;
    const busy = [...replies].filter(([, report]) => !isSettled(report)).map(([member]) => turnOf(member));
    this.#turn = Math.max(this.#turn, Math.min(turns - 1, ...busy));
    if (pass.isPartial) return busy.length === 0 || this.#away.some((id) => replies.has(id)) ? 'again' : 'waiting';
    const isOld = clock.monotonicMs() - this.stepBegunAt > options.eraseWithinMs / 2;
    if (!isDone) return isOld && busy.length === 0 ? 'stuck' : 'waiting';
    const { id, upToMs, certainMs } = pass;
    const away = topology().state.healing?.removed ?? [];
    const last = away.at(-1)?.id;
    const removed = last === undefined ? undefined : { count: away.length, last };
    const found = reports.flatMap(({ indexKeys }) => indexKeys?.own ?? []);
    return {
      completed: { id, upToMs, certainMs, bytesWritten: this.#progress.bytesWritten, removed },
      indexKeys: found.length === reports.length ? mergeIndexKeys(found) : undefined,
    };
  }

  #members(): string[] {
    return this.#parts.topology().state.members.map(({ id }) => id);
  }

  /**
   * Assigns each member its turn to rewrite files. The members of a rack share a turn, because they rarely own the same
   * key. In a requested pass, all members rewrite at once.
   */
  #turns(): (member: string) => number {
    if (this.pass.requestId > 0) return () => 0;
    const { members } = this.#parts.topology().state;
    const hasRacks = new Set(members.map(({ rack }) => rack)).size > 1;
    const groupOf = new Map(members.map(({ id, rack }) => [id, hasRacks ? rack : id]));
    const groups = [...new Set(groupOf.values())];
    return (member) => groups.indexOf(groupOf.get(member)) % turns;
  }

  #sumUp(replies: ReadonlyMap<string, ErasureReport>, absent: readonly string[], memberCount: number): void {
    const holds = absent.map((member) => holdOfAbsent(this.#parts, member));
    let percents = 0;
    for (const [member, { progress }] of replies) {
      holds.push(...progress.holds);
      percents += progress.percent;
      this.#written.set(member, Math.max(this.#written.get(member) ?? 0, progress.bytesWritten));
    }
    this.#progress = {
      percent: Math.floor(percents / memberCount),
      bytesWritten: [...this.#written.values()].reduce((sum, bytes) => sum + bytes, 0),
      holds: holds.sort((a, b) => Number(b.isLasting) - Number(a.isLasting)).slice(0, maxErasureHolds),
    };
  }

  #advance(reports: readonly ErasureReport[]): PollOutcome {
    const { pass } = this;
    const all = (field: 'wallMs' | 'certainMs' | 'stampMs' | 'epoch'): number[] => reports.map((each) => each[field]);
    const step = erasureSteps[erasureSteps.indexOf(pass.step) + 1] ?? 'rewrite';
    // Uses the earliest clock, which is not ahead unless all clocks are.
    if (pass.step === 'announce') return this.#begin({ step, upToMs: Math.min(...all('wallMs'), ...all('certainMs')) });
    if (pass.step !== 'survey') return this.#begin({ step });
    const epoch = Math.max(...all('epoch'));
    const certainMs = Math.min(...all('certainMs'));
    const upToMs = Math.min(pass.upToMs, certainMs);
    return this.#begin({ step, upToMs, certainMs, stampMs: Math.max(...all('stampMs')), epoch });
  }

  /**
   * Waits for the step. If it is blocked for long, skips to a partial pass, in which the reachable members rewrite their
   * files.
   */
  #waitOrSkip(absent: readonly string[]): PollOutcome {
    const { clock, options } = this.#parts;
    const now = clock.monotonicMs();
    const isBlocked = this.#progress.holds.some(({ isLasting }) => isLasting);
    this.#blockedSince = isBlocked ? Math.min(this.#blockedSince, now) : Infinity;
    const isRequestBlocked = this.pass.requestId > 0 && now - this.#blockedSince >= requestPatienceMs;
    const isLate = now - this.stepBegunAt >= Math.max(requestPatienceMs, patienceShare * options.eraseWithinMs);
    if (!(isRequestBlocked || isLate) || !this.#mayBePartial()) return 'waiting';
    this.#away = absent;
    return this.#begin({ step: 'rewrite', isPartial: true, certainMs: 0 });
  }

  #begin(change: Partial<ErasurePass>): PollOutcome {
    this.pass = { ...this.pass, ...change };
    this.stepBegunAt = this.#parts.clock.monotonicMs();
    return 'advanced';
  }
}
