/**
 * The outgoing frames of one connection. Frames from one turn of the event loop are written together. Short ones are
 * copied into one buffer, which costs less than a write for each.
 */
import type { FramePool } from '../bytes/frame-pool.ts';

/** The methods of a Node socket that an outbox uses. */
export interface OutboxSocket {
  cork(): void;
  uncork(): void;
  write(bytes: Uint8Array, left?: () => void): unknown;
}

/** Longer frames are not copied. */
const longBytes = 4 * 1024;

export class Outbox {
  readonly #socket: OutboxSocket;
  readonly #atEndOfTurn: (run: () => void) => unknown;
  readonly #pool: FramePool | undefined;
  #frames: Uint8Array[] = [];
  #lefts: (() => void)[] = [];
  #bytes = 0;

  /**
   * @param atEndOfTurn Node's `setImmediate`
   * @param pool gets its frames back once they are written. The socket must not keep them afterwards
   */
  constructor(socket: OutboxSocket, atEndOfTurn: (run: () => void) => unknown, pool?: FramePool) {
    this.#socket = socket;
    this.#pool = pool;
    this.#atEndOfTurn = atEndOfTurn;
  }

  /** Bytes that have not been passed to the socket yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /** @param left called when the socket has written the frame, or has failed to */
  send(frame: Uint8Array, left?: () => void): void {
    if (this.#frames.length === 0) this.#atEndOfTurn(this.flush);
    this.#frames.push(frame);
    this.#bytes += frame.length;
    if (left !== undefined) this.#lefts.push(left);
  }

  /** Passes everything to the socket now. Call it before ending the socket. */
  readonly flush = (): void => {
    const lefts = this.#lefts;
    const pool = this.#pool;
    const pieces = joinShort(this.#frames, pool);
    const last = pieces.pop();
    if (last === undefined) return;
    this.#frames = [];
    this.#lefts = [];
    this.#bytes = 0;
    if (pieces.length > 0) this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    this.#socket.write(last, () => {
      for (const piece of pieces) pool?.give(piece);
      pool?.give(last);
      for (const left of lefts) left();
    });
    this.#socket.uncork();
  };
}

/** Joins each run of short frames into one piece. */
function joinShort(frames: readonly Uint8Array[], pool: FramePool | undefined): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let start = 0;
  for (const [index, frame] of frames.entries()) {
    if (frame.length < longBytes) continue;
    if (index > start) pieces.push(join(frames.slice(start, index), pool));
    pieces.push(frame);
    start = index + 1;
  }
  if (frames.length > start) pieces.push(join(frames.slice(start), pool));
  return pieces;
}

function join(frames: readonly Uint8Array[], pool: FramePool | undefined): Uint8Array {
  const [only] = frames;
  if (only !== undefined && frames.length === 1) return only;
  const bytes = frames.reduce((sum, { length }) => sum + length, 0);
  const joined = pool?.take(bytes) ?? new Uint8Array(bytes);
  let at = 0;
  for (const frame of frames) {
    joined.set(frame, at);
    at += frame.length;
    pool?.give(frame);
  }
  return joined;
}
