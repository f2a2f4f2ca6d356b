/**
 * Tracks the answers that a node still owes for abandoned requests. A node answers every request by the deadline in its
 * header, even if the client has stopped waiting. So an overdue answer is a sign of a dead link.
 */

/** How long after its deadline an answer may still come, because a paused node resumes where it stopped. */
export const graceMs = 10_000;

export class OwedAnswers {
  /** The due time of each answer by operation id, in monotonic milliseconds. */
  readonly #dueBy = new Map<number, number>();
  /** A lower bound of the due times. It is not raised when an answer arrives. */
  #noneDueBefore = Number.POSITIVE_INFINITY;

  /** @param deadline the deadline that the node got, or else the moment when the request was abandoned */
  add(operationId: number, deadline: number): void {
    const dueBy = deadline + graceMs;
    this.#dueBy.set(operationId, dueBy);
    this.#noneDueBefore = Math.min(this.#noneDueBefore, dueBy);
  }

  get areAny(): boolean {
    return this.#dueBy.size > 0;
  }

  answered(operationId: number): void {
    this.#dueBy.delete(operationId);
  }

  clear(): void {
    this.#dueBy.clear();
  }

  /** Every request calls this, and thousands of answers may be owed. So it walks them only when one may be due. */
  isOverdue(now: number): boolean {
    if (now <= this.#noneDueBefore) return false;
    this.#noneDueBefore = Number.POSITIVE_INFINITY;
    for (const dueBy of this.#dueBy.values()) this.#noneDueBefore = Math.min(this.#noneDueBefore, dueBy);
    return now > this.#noneDueBefore;
  }
}
