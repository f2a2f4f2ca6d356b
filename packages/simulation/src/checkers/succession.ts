/**
 * Who speaks for which copy. A member that takes a range over from another one is, from then on, that one's replica: the other has
 * stopped for good, and nothing that it told may be forgotten. So what replicas and acceptors told is held against each copy, whichever
 * member has it.
 */
import type { Violation } from '../history/history.ts';

export interface Taking {
  /** Address of the member that takes over. */
  readonly member: string;
  /** Address of the member whose copy it gets; `undefined`: it makes an additional copy from those of the owners. */
  readonly from: string | undefined;
  readonly range: string;
  /** The epoch in which the step began: it names the step. */
  readonly since: number;
  /** Virtual milliseconds. */
  readonly at: number;
}

export class Succession {
  readonly #takings = new Map<string, Taking & { readonly copy: string }>();
  /** When members said that they decide nothing more for a range; infinite as long as they were only asked to. */
  readonly #given = new Map<string, number>();
  readonly #violations: Violation[] = [];

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  /** To be told with each message by which a member takes over: the first one of a step counts, unless the giver has died since. */
  takes(taking: Taking): void {
    const { member, from, range, since } = taking;
    const name = nameOf(member, range);
    const known = this.#takings.get(name);
    if (known?.since === since && known.from === from) return;
    const copy = from === undefined ? `${member} since ${since}` : this.copyOf(from, range);
    this.#takings.set(name, { ...taking, copy });
    this.#given.delete(name);
  }

  /** The member is asked to decide nothing more for the range. */
  relieves(member: string, range: string): void {
    const name = nameOf(member, range);
    if (!this.#given.has(name)) this.#given.set(name, Number.POSITIVE_INFINITY);
  }

  /** It says that it does not. Returns whether it says so for the first time. */
  gave(member: string, range: string, at: number): boolean {
    const name = nameOf(member, range);
    if (Number.isFinite(this.#given.get(name))) return false;
    this.#given.set(name, at);
    return true;
  }

  /** It answers as an owner of the range what it was asked at some moment. */
  answers(member: string, range: string, askedAt: number): void {
    const gaveAt = this.#given.get(nameOf(member, range)) ?? Number.POSITIVE_INFINITY;
    if (askedAt <= gaveAt) return;
    const times = `${gaveAt.toFixed(1)}, and answers what it was asked at ${askedAt.toFixed(1)}`;
    const message = `${member} gave the range ${range} up at ${times}`;
    this.#violations.push({ check: 'given-up', operations: [], message });
  }

  /** Whether the member gave its copy up: what it says yet is of the time before, and may be less than others know by now. */
  hasGiven(member: string, range: string): boolean {
    return this.#given.has(nameOf(member, range));
  }

  /** By which step the member came to the copy that it has; `undefined`: it had it from the beginning. */
  takingOf(member: string, range: string): Taking | undefined {
    return this.#takings.get(nameOf(member, range));
  }

  /** A copy has the name of the member that had it first. The name of an additional copy also has the epoch of its step. */
  copyOf(member: string, range: string): string {
    return this.#takings.get(nameOf(member, range))?.copy ?? member;
  }
}

function nameOf(member: string, range: string): string {
  return `${member} ${range}`;
}
