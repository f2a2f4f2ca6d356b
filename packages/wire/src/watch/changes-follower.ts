/**
 * The client's side of a watch of a prefix: what to poll next, and which cursor to hand out.
 *
 * Nodes report expiries. But a node that rebuilds its index of deadlines cannot find the values that were purged meanwhile. So a cursor
 * has the earliest deadline of the delivered values, and the follower reports a `reset` if the nodes may have missed that expiry.
 */
import type { Changes, ChangesReply, FeedOptions } from '../messages/prefix-watch.ts';
import type { KeyState } from '../messages/watch.ts';

export interface FollowerOptions {
  readonly prefix: Uint8Array;
  readonly feed: FeedOptions;
  /** The cursor to continue from, as {@link ChangesFollower.cursorText} returned it. */
  readonly cursor: string | undefined;
  /** Convert the bytes of a cursor to base64url and back. */
  readonly encode: (bytes: Uint8Array) => string;
  readonly decode: (text: string) => Uint8Array | undefined;
}

export class ChangesFollower {
  readonly #options: FollowerOptions;
  #cursor: Uint8Array | undefined;
  /** The cached text of the cursor. All changes of a reply except the last one share it. */
  #encoded: string | undefined;
  #last: Pick<ChangesReply, 'watcher' | 'sent'> = { watcher: 0, sent: 0 };
  /** No delivered value expires before this time, in milliseconds since 1970. */
  #firstDeadline: number;
  /** The latest `ChangesDetails.expiriesFromMs` so far. */
  #expiriesFromMs = 0;
  #owesReset = false;

  /** Throws what `decode` throws. */
  constructor(options: FollowerOptions) {
    const { cursor, decode } = options;
    const [, text = cursor, deadline = Number.POSITIVE_INFINITY] = /^(.+)\.(\d{1,15})$/.exec(cursor ?? '') ?? [];
    this.#options = options;
    this.#cursor = text === undefined ? undefined : decode(text);
    this.#firstDeadline = Number(deadline);
  }

  /** The cursor that continues after the last fully delivered reply. Undefined until a node has given a position. */
  get cursorText(): string | undefined {
    if (this.#cursor === undefined) return undefined;
    this.#encoded ??= this.#options.encode(this.#cursor);
    return Number.isFinite(this.#firstDeadline) ? `${this.#encoded}.${this.#firstDeadline}` : this.#encoded;
  }

  nextPoll(maxWaitMs: number): Changes {
    const { prefix, feed } = this.#options;
    // A feed that starts now has no listing that could replace its place in the journals.
    const cursor = this.#owesReset && !feed.startsNow ? undefined : this.#cursor;
    return {
      type: 'changes',
      prefix,
      watcher: this.#last.watcher,
      received: this.#last.sent,
      expired: [],
      waitMs: this.#owesReset ? 0 : maxWaitMs,
      ...(cursor && { cursor }),
      wantsUnreadable: false,
      options: feed,
    };
  }

  /** Call it for each state of a reply, before the state is handed out. */
  deliver({ values }: KeyState): void {
    for (const { deadline } of values)
      if (deadline !== undefined && deadline < this.#firstDeadline) this.#firstDeadline = deadline;
  }

  /** Returns the events that follow the states of a reply. Call it before {@link end}. */
  eventsOf({ cursor, event }: ChangesReply): readonly NonNullable<ChangesReply['event']>[] {
    if (event !== 'reset' && !(this.#owesReset && cursor !== undefined)) return event === undefined ? [] : [event];
    return this.#options.feed.startsNow ? ['reset', 'synced'] : ['reset'];
  }

  /**
   * Moves the cursor past a reply whose states are delivered.
   * @param nowMs milliseconds since 1970
   */
  end(reply: ChangesReply, nowMs: number): void {
    const { watcher, sent, cursor, details } = reply;
    const { expiriesFromMs = 0 } = details ?? {};
    const begins = cursor !== undefined && (this.#cursor === undefined || this.eventsOf(reply).includes('reset'));
    [this.#cursor, this.#encoded, this.#last] = [cursor ?? this.#cursor, undefined, { watcher, sent }];
    if (begins) {
      // Without a listing, any value may expire from now on.
      this.#firstDeadline = this.#options.feed.startsNow ? Math.floor(nowMs) : Number.POSITIVE_INFINITY;
      this.#owesReset = false;
    }
    if (expiriesFromMs > Math.max(this.#firstDeadline, this.#expiriesFromMs)) this.#owesReset = true;
    this.#expiriesFromMs = Math.max(this.#expiriesFromMs, expiriesFromMs);
  }
}
