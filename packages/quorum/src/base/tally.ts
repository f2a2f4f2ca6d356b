/**
 * Counts replies towards a quorum. Each server counts once, so that a retried or duplicated message cannot make a
 * quorum. A quorum that can still be met is `pending`, not failed.
 */
import { checkAtLeast, invalid } from './arguments.ts';

export type TallyOutcome = 'pending' | 'met' | 'unreachable';

export class Tally {
  readonly needed: number;
  readonly #candidates: ReadonlySet<string>;
  readonly #acknowledged = new Set<string>();
  readonly #failed = new Set<string>();

  /** @param candidates the distinct servers whose answers count; a quorum needs `needed` of them. */
  constructor(candidates: Iterable<string>, needed: number) {
    // `needed` may be zero or negative: a caller that tallies only the other servers may already have a quorum of its own answers.
    if (!(typeof needed === 'number' && needed < 1)) checkAtLeast('needed', needed, 1, 'INVALID_QUORUM');
    if (typeof candidates !== 'object')
      throw invalid('INVALID_QUORUM', 'candidates must be a list of names', candidates);
    this.#candidates = new Set(candidates);
    this.needed = needed;
  }

  /** The number of candidates that have acknowledged. No server counts as both acknowledged and failed. */
  get got(): number {
    return this.#acknowledged.size;
  }

  get outcome(): TallyOutcome {
    if (this.got >= this.needed) return 'met';
    return this.#candidates.size - this.#failed.size >= this.needed ? 'pending' : 'unreachable';
  }

  /** Records an acknowledgement. It cancels an earlier failure of the same server, because the server did answer in the end. */
  acknowledge(server: string): void {
    if (!this.#candidates.has(server)) return;
    this.#failed.delete(server);
    this.#acknowledged.add(server);
  }

  /** Records a failure. A failure after an acknowledgement is ignored, because the acknowledged write is already durable. */
  fail(server: string): void {
    if (this.#candidates.has(server) && !this.#acknowledged.has(server)) this.#failed.add(server);
  }

  has(server: string): boolean {
    return this.#acknowledged.has(server);
  }
}
