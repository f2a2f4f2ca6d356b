/** Records how the owners answer the changes that this node forwards. All times are monotonic milliseconds. */

/**
 * An owner that was lost or silent gets no forwarded changes until it answers, or for this long: the outcome of a
 * change that is lost on the way is unknown.
 */
const distrustMs = 10_000;
/** The usual time rises to a slower answer's at once, and falls by this share of the gap to a faster one's. */
const fallRate = 0.2;
const never = Number.NEGATIVE_INFINITY;

export class OwnerRecord {
  readonly id: string;
  /** When the link to it was last lost. */
  lostAt: number = never;
  /** When this node last gave up waiting for it, unless it has answered since. */
  silentAt: number = never;
  /** When it last settled a forwarded change, refused one as busy, or said that one still waits there. */
  progressAt: number = never;
  /** How long it usually takes to settle a forwarded change. */
  usualMs = 0;
  #reassuredAt = never;

  constructor(id: string) {
    this.id = id;
  }

  wasLostLately(now: number): boolean {
    return now - this.lostAt < distrustMs;
  }

  wasSilentLately(now: number): boolean {
    return now - this.silentAt < distrustMs;
  }

  /** Records that it has said that forwarded changes still wait there. */
  reassured(now: number): void {
    this.#reassuredAt = now;
    this.progressAt = now;
    this.silentAt = never;
  }

  /**
   * Records its reply to a forwarded change. Late ones count too: they show that this node gave up too early.
   * @param failure why it did not settle the change
   */
  answered(failure: string | undefined, sentAt: number, now: number): void {
    this.silentAt = never;
    // An owner that reaches too few others answers too, but makes no changes.
    if (failure === undefined || failure === 'busy') this.progressAt = now;
    const mayHaveWaitedForKey = this.#reassuredAt >= sentAt;
    if (failure !== undefined || mayHaveWaitedForKey) return;
    const tookMs = now - sentAt;
    this.usualMs = Math.max(tookMs, this.usualMs - fallRate * (this.usualMs - tookMs));
  }
}

export class OwnerRecords {
  readonly #records = new Map<string, OwnerRecord>();

  of(id: string): OwnerRecord {
    let record = this.#records.get(id);
    if (record === undefined) {
      record = new OwnerRecord(id);
      this.#records.set(id, record);
    }
    return record;
  }
}
