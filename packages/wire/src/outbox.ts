/**
 * Frames on their way to one connection: those of one turn of the event loop leave together. Short ones are copied side by side
 * into one buffer, which costs less than a write for each.
 */
import type { FramePool } from './frame-pool.ts';

/** What a socket of Node can do. */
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
   * @param atEndOfTurn `setImmediate` of Node
   * @param pool gets its frames back when they have left. The socket must not keep what it has written
   */
  constructor(socket: OutboxSocket, atEndOfTurn: (run: () => void) => unknown, pool?: FramePool) {
    this.#socket = socket;
    this.#pool = pool;
    this.#atEndOfTurn = atEndOfTurn;
  }

  /** Bytes that the socket does not know of yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /** @param left called when the socket says that the frame has left, or never will */
  send(frame: Uint8Array, left?: () => void): void {
    if (this.#frames.length === 0) this.#atEndOfTurn(this.flush);
    this.#frames.push(frame);
    this.#bytes += frame.length;
    if (left !== undefined) this.#lefts.push(left);
  }

  /** Hands everything to the socket now: call it before the socket is ended. */
  readonly flush = (): void => {
    const lefts = this.#lefts;
    const pool = this.#pool;
    const pieces = joinShort(this.#frames, pool);
    const last = pieces.pop();
    if (last === undefined) return;
    this.#frames = [];
    this.#lefts = [];
    this.#bytes = 0;
    this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    this.#socket.write(last, () => {
      for (const piece of pieces) pool?.give(piece);
      pool?.give(last);
      for (const left of lefts) left();
    });
    this.#socket.uncork();
  };
}

/** The same bytes, with short frames that follow each other in one piece. */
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
