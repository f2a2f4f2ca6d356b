/**
 * The replies of `MGET` and `KEYS` have no fixed limit, and may be larger than the whole request budget. So one
 * connection at a time may keep what does not fit there in an overflow, whose size follows from the node's memory. The
 * connection takes only its usual part of the request budget, so other clients are served meanwhile.
 */
import type { ClientBudget } from '@kv/cluster-node';
import { BudgetShare } from '@kv/cluster-node/internal';

/** The memory beyond the request budget. All connections of a node share one overflow. */
export interface Overflow {
  readonly maxBytes: number;
  user?: ConnectionMemory | undefined;
}

/** The buffers of one connection, and the memory that its commands have added since their admission. */
export class ConnectionMemory {
  readonly #overflow: Overflow;
  readonly #maxShareBytes: number;
  #share: BudgetShare;
  /** The bytes in the share and in the overflow together. */
  #bytes = 0;

  constructor(budget: ClientBudget, maxShareBytes: number, overflow: Overflow) {
    this.#share = new BudgetShare(budget, 0);
    this.#maxShareBytes = maxShareBytes;
    this.#overflow = overflow;
  }

  /** Returns false, and changes nothing, if there is no room. */
  tryAdd(more: number): boolean {
    const overflow = this.#overflow;
    const bytes = this.#bytes + more;
    const isOverflowFree = overflow.user === undefined || overflow.user === this;
    const leastShareBytes = bytes - (isOverflowFree ? overflow.maxBytes : 0);
    if (leastShareBytes > this.#maxShareBytes) return false;
    const hasResized = this.#share.resize(Math.min(bytes, this.#maxShareBytes));
    if (!hasResized && this.#share.bytes < leastShareBytes) return false;
    this.#bytes = bytes;
    if (isOverflowFree) overflow.user = bytes > this.#share.bytes ? this : undefined;
    return true;
  }

  /**
   * Counts memory that is already in use, even beyond the budget, or frees memory if `more` is negative. Returns false if it did not fit.
   */
  add(more: number): boolean {
    if (this.tryAdd(more)) return true;
    this.#bytes += more;
    this.#share.force(this.#share.bytes + more);
    return false;
  }

  /** Charges the budget of another owner from now on. */
  moveTo(budget: ClientBudget): void {
    const { bytes } = this.#share;
    this.#share.giveBack();
    this.#share = new BudgetShare(budget, bytes);
  }
}
