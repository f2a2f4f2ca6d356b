/**
 * Decides when a member that has started may serve. Its folder may be an older copy, and only other members can know that.
 *
 * 1. The others say what they remember of this member. If one remembers more than the folder holds, the member stops.
 * 2. The member raises its write mark, and tells it with its generation. The others store both, and confirm that. From then on they
 *    recognise every copy of the folder from before this start.
 *
 * Each step needs a majority of the members, this one included, and waits briefly for the rest. A member that finds no majority serves
 * in the end all the same, because somebody must be able to recover a cluster whose other members are lost. It then shares no quorum
 * with a member that has not taken the first step (see `frame-router.ts`).
 */
import type { Uses } from '../parts.ts';
import { settledOthers } from '../topology/places.ts';

type StartCheckParts = Uses<'clock' | 'identity' | 'lives' | 'log' | 'options' | 'self' | 'topology'>;

export class StartCheck {
  readonly #parts: StartCheckParts;
  /** Members that were neither heard nor found unreachable yet. */
  readonly #ungreeted: Set<string>;
  /** Members that have answered themselves, and have said what they remember. */
  readonly #judges = new Set<string>();
  readonly #unreachable = new Set<string>();
  #step: 'hearing' | 'confirming' | 'over' = 'hearing';
  /** In monotonic milliseconds; `undefined`: the member has not started. */
  #startedAt: number | undefined;

  constructor(parts: StartCheckParts, others: readonly string[]) {
    this.#parts = parts;
    this.#ungreeted = new Set(others);
  }

  get hasStarted(): boolean {
    return this.#startedAt !== undefined;
  }

  /** Once true, it stays true. */
  get isOver(): boolean {
    return this.#step === 'over';
  }

  /** Members that have taken the first step, but not the second one. */
  get awaited(): string[] {
    const { lives } = this.#parts;
    const isAwaited = (member: string): boolean => !lives.isConfirmedBy(member) && !this.#unreachable.has(member);
    return this.#step === 'confirming' ? [...this.#judges].filter(isAwaited) : [];
  }

  start(): void {
    this.#startedAt = this.#parts.clock.monotonicMs();
  }

  /** The member has answered by gossip, and has said what it remembers. */
  heard(member: string): void {
    this.#ungreeted.delete(member);
    this.#unreachable.delete(member);
    this.#judges.add(member);
    this.advance();
  }

  /** The member cannot be reached, or has left. */
  giveUpOn(member: string): void {
    this.#ungreeted.delete(member);
    this.#unreachable.add(member);
    this.advance();
  }

  /** Takes the steps that are due. To be called when time has passed, or a member has said something. */
  advance(): void {
    if (this.#step === 'over' || this.#startedAt === undefined) return;
    const { clock, identity, lives, log, options } = this.#parts;
    const waitedMs = clock.monotonicMs() - this.#startedAt;
    const waitsForAll = waitedMs < options.greetingMs;
    if (waitsForAll && this.#ungreeted.size > 0) return;
    const judges = [...this.#judges];
    if (this.#step === 'hearing' && this.#areMajority(judges)) {
      this.#step = 'confirming';
      lives.announce(true);
    }
    const confirmed = judges.filter((member) => lives.isConfirmedBy(member));
    const isConfirmed = this.#areMajority(confirmed) && !(waitsForAll && this.awaited.length > 0);
    // Founders start one after the other, and a new member has no earlier start.
    const isFirstStart = identity.generation === 1;
    if (!isConfirmed && !isFirstStart) {
      if (waitedMs < options.confirmationMs) return;
      log.warn('start-not-confirmed', { generation: identity.generation, confirmations: confirmed.length });
    }
    if (this.#step === 'hearing') lives.announce(false);
    this.#step = 'over';
  }

  /** Members that own nothing yet do not count: they may never start, and know nothing of earlier starts. */
  #areMajority(members: readonly string[]): boolean {
    const others = settledOthers(this.#parts.topology().state, this.#parts.self);
    return 2 * (others.filter((other) => members.includes(other)).length + 1) > others.length + 1;
  }
}
