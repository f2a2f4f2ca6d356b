/**
 * Recognises a path that drops only large packets, as one with a wrong MTU does. Each connection opens at once, and stalls at its
 * first large frame. One such stall proves nothing, because a firewall may have forgotten the connection. So the next connection
 * begins with a large probe. No further probes follow, because each stall also holds up the small frames.
 */
import { zeroStamp } from '@kv/quorum';
import { encodeFrame } from '@kv/wire';

/** Every path carries segments of this size (RFC 879). */
const safeBytes = 536;
/** A frame of this size fills a jumbo packet. */
const packetBytes = 9000;
/** If no large frame is sent, nobody learns that the path works again. So the finding expires. */
const keptMs = 60_000;

/** Positions count the bytes of the present connection. Times are monotonic milliseconds. */
export class LargeFrames {
  /** The consecutive connections that stalled with a large frame, and when the last one did. */
  #stalls = 0;
  #stalledAt = Number.NEGATIVE_INFINITY;
  /** The arrival of a frame of this size shows that the path works. */
  #proofBytes = packetBytes;
  /** The end of the first such frame. */
  #proofEnd = Number.POSITIVE_INFINITY;
  /** The largest frame since all large frames had last arrived, or 0. */
  #largestBytes = 0;
  /** The end of the last large frame. */
  #largeEnd = 0;

  areDropped(now: number): boolean {
    return this.#stalls > 1 && now - this.#stalledAt < keptMs;
  }

  /** Returns the frame with which a new connection should begin, if there is one. */
  probe(): Uint8Array | undefined {
    if (this.#stalls !== 1) return undefined;
    const header = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: zeroStamp };
    return encodeFrame(header, { type: 'padding', bytes: new Uint8Array(this.#proofBytes) });
  }

  sent(bytes: number, end: number): void {
    if (bytes <= safeBytes) return;
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
    this.#largeEnd = end;
    if (bytes >= this.#proofBytes) this.#proofEnd = Math.min(this.#proofEnd, end);
  }

  arrived(end: number): void {
    if (end >= this.#largeEnd) this.#largestBytes = 0;
    if (end >= this.#proofEnd) this.#stalls = 0;
  }

  /** The connection is given up because its bytes do not arrive. */
  stalled(now: number): void {
    if (this.#largestBytes === 0) return;
    this.#stalls = now - this.#stalledAt < keptMs ? this.#stalls + 1 : 1;
    this.#stalledAt = now;
    if (this.#stalls === 1) this.#proofBytes = Math.min(packetBytes, this.#largestBytes);
  }

  /** @param wasOpen false for a failed dial, which shows that small packets do not pass either */
  closed(wasOpen: boolean): void {
    if (!wasOpen) this.#stalls = 0;
    this.#proofEnd = Number.POSITIVE_INFINITY;
    this.#largestBytes = this.#largeEnd = 0;
  }
}
