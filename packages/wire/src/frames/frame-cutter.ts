/**
 * Splits a stream into frames, wherever its chunks begin and end. It reads only their lengths. Only a frame that spans
 * chunks is buffered, and by default the buffer grows with the bytes that have arrived, not with the announced length.
 */
import { lengthFieldBytes, maxFrameBytes, readLength } from './frame.ts';

/** Receives one frame, including its length field: the part of `bytes` from `start` to `end`. */
export type TakeFrame = (bytes: Uint8Array, start: number, end: number) => void;

export class FrameCutter {
  /**
   * The maximum length of a frame without its length field. A change applies to frames whose length has not arrived
   * yet.
   */
  maxBytes: number;
  /**
   * May provide all `size` bytes for a frame that spans chunks, as soon as its type has arrived. Set it only for a
   * trusted peer, because five bytes can then pin the memory of a whole frame.
   */
  memoryFor?: ((typeCode: number, size: number) => Uint8Array<ArrayBuffer> | undefined) | undefined;
  /**
   * The partial frame: `#held` of its `#size` bytes. The buffer is never longer than `#size`, which covers only the
   * length field until the length is known.
   */
  #buffer = new Uint8Array(lengthFieldBytes);
  #held = 0;
  #size = lengthFieldBytes;
  readonly #growth: number;

  /**
   * @param growth the most memory to hold for each byte that has arrived. A higher factor copies less of a frame that
   *   comes in many chunks, but lets a peer pin more memory per byte sent
   */
  constructor(maxBytes: number = maxFrameBytes, growth = 4) {
    this.maxBytes = maxBytes;
    this.#growth = growth;
  }

  /** Bytes of memory held for the partial frame: by default at most `growth` times the bytes that have arrived. */
  get bufferedBytes(): number {
    return this.#buffer.length;
  }

  /**
   * Calls `take` for each frame that `chunk` completes, in order. Frames within `chunk` are not copied, so it must not
   * change.
   * @throws WireError for an invalid length, before anything is allocated for it. The rest of the stream is then
   *   unreadable
   */
  push(chunk: Uint8Array, take: TakeFrame): void {
    let at = this.#held > 0 ? this.#collect(chunk, 0, take) : 0;
    while (chunk.length - at >= lengthFieldBytes) {
      const end = at + lengthFieldBytes + readLength(chunk, at, this.maxBytes);
      if (end > chunk.length) break;
      take(chunk, at, end);
      at = end;
    }
    this.#collect(chunk, at, take);
  }

  /** Appends to the partial frame until it is complete or the chunk ends. Returns the offset that it reached. */
  #collect(chunk: Uint8Array, start: number, take: TakeFrame): number {
    let at = start;
    while (at < chunk.length) {
      const part = chunk.subarray(at, at + this.#size - this.#held);
      this.#append(part);
      at += part.length;
      if (this.#held < this.#size) break;
      if (this.#size === lengthFieldBytes) {
        this.#size += readLength(this.#buffer, 0, this.maxBytes);
      } else {
        const whole = this.#buffer;
        this.reset();
        take(whole, 0, whole.length);
        break;
      }
    }
    return at;
  }

  #append(part: Uint8Array): void {
    const held = this.#held + part.length;
    if (held > this.#buffer.length) {
      const given = this.#held === lengthFieldBytes ? this.memoryFor?.(part[0] as number, this.#size) : undefined;
      const grown = given ?? new Uint8Array(Math.min(this.#size, this.#growth * held));
      grown.set(this.#buffer.subarray(0, this.#held));
      this.#buffer = grown;
    }
    this.#buffer.set(part, this.#held);
    this.#held = held;
  }

  /** Discards the partial frame. */
  reset(): void {
    this.#buffer = new Uint8Array(lengthFieldBytes);
    this.#held = 0;
    this.#size = lengthFieldBytes;
  }
}
