/**
 * Limits the writes in flight to each other data centre, of those for which no client waits. A write that is queued in a socket cannot
 * be taken back: on a narrow link it would time out, and cross the link again as a hint. So such writes wait here, and one that waits
 * for too long is never sent. The window follows the queueing delay of the link, as in LEDBAT (RFC 6817).
 */
import type { Uses } from '../../base/basics.ts';
import type { Topology } from '../topology/topology.ts';
import type { CentreLinks } from './centre-links.ts';
import type { Responsiveness } from './responsiveness.ts';

/** Exactly one of its two methods is called, or none if this member stops first. */
export interface RemoteWrite {
  /** One of its owners in the other data centre. */
  readonly to: string;
  readonly bytes: number;
  /** @param ended call it once: with true when an owner has answered, and with false if none will */
  send(ended: (isAnswered: boolean) => void): void;
  /** The link has no room for it. */
  skip(): void;
}

interface RemoteWritesParts extends Uses<'clock' | 'options' | 'self'> {
  readonly links: CentreLinks;
  readonly responsiveness: Responsiveness;
  readonly topology: () => Topology;
}

/** Higher: the first burst needs fewer round trips. Lower: it delays the other messages on a narrow link less. */
const firstWindowBytes = 256 * 1024;
const minWindowBytes = 16 * 1024;
/** About the size of a frame without its key and value. */
const overheadBytes = 256;
/** A write waits for this multiple of `hintAfterMs`. In that time the window of a wide link doubles several times. */
const maxWaits = 4;

interface Waiting {
  readonly write: RemoteWrite;
  /** In monotonic milliseconds. */
  readonly since: number;
}

export class RemoteWrites {
  readonly #parts: RemoteWritesParts;
  readonly #windows = new Map<string | undefined, Window>();

  constructor(parts: RemoteWritesParts) {
    this.#parts = parts;
  }

  add(write: RemoteWrite): void {
    const centre = this.#parts.topology().member(write.to)?.dataCentre;
    let window = this.#windows.get(centre);
    if (window === undefined) this.#windows.set(centre, (window = new Window(this.#parts)));
    window.add(write);
  }

  tick(): void {
    for (const window of this.#windows.values()) window.advance();
  }

  stop(): void {
    for (const window of this.#windows.values()) window.clear();
  }
}

class Window {
  readonly #parts: RemoteWritesParts;
  /** In the order of their arrival. */
  readonly #waiting = new Set<Waiting>();
  #waitingBytes = 0;
  #sentBytes = 0;
  #limitBytes = firstWindowBytes;
  /** A write may end within its own `send`, and a long queue must not become a deep stack. */
  #isAdvancing = false;

  constructor(parts: RemoteWritesParts) {
    this.#parts = parts;
  }

  add(write: RemoteWrite): void {
    const { clock, options } = this.#parts;
    if (this.#waitingBytes >= options.peerQueueBytes) return write.skip();
    this.#waiting.add({ write, since: clock.monotonicMs() });
    this.#waitingBytes += sizeOf(write);
    this.advance();
  }

  /** The write that fills the window may exceed it. */
  advance(): void {
    if (this.#isAdvancing) return;
    const { clock, options } = this.#parts;
    this.#isAdvancing = true;
    try {
      for (const waiting of this.#waiting) {
        const hasRoom = this.#sentBytes < this.#limitBytes;
        if (!hasRoom && clock.monotonicMs() - waiting.since < maxWaits * options.hintAfterMs) return;
        this.#waiting.delete(waiting);
        this.#waitingBytes -= sizeOf(waiting.write);
        if (hasRoom) this.#send(waiting.write);
        else waiting.write.skip();
      }
    } finally {
      this.#isAdvancing = false;
    }
  }

  clear(): void {
    this.#waiting.clear();
    this.#waitingBytes = 0;
  }

  /** In each round trip, a window that is in use doubles if the answers are quick, and halves if they are slow. */
  #send(write: RemoteWrite): void {
    const { clock, links, options, responsiveness, self } = this.#parts;
    const [bytes, sentAt] = [sizeOf(write), clock.monotonicMs()];
    this.#sentBytes += bytes;
    write.send((isAnswered) => {
      const slowMs = links.shortestRoundTripMs(write.to) + responsiveness.timeoutFor(self, options.hintAfterMs, 1);
      const isQuick = isAnswered && clock.monotonicMs() - sentAt <= slowMs;
      const isInUse = 2 * this.#sentBytes >= this.#limitBytes;
      if (!isQuick) this.#limitBytes = Math.max(minWindowBytes, this.#limitBytes - bytes / 2);
      else if (isInUse) this.#limitBytes = Math.min(options.peerQueueBytes, this.#limitBytes + bytes);
      this.#sentBytes -= bytes;
      this.advance();
    });
  }
}

function sizeOf({ bytes }: RemoteWrite): number {
  return bytes + overheadBytes;
}
