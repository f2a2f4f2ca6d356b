/**
 * Frames on a connection of the ceiling: length, id, kind, length of the key, key, value. All that is sent in one turn
 * of the event loop leaves in one write.
 */
import type { Socket } from 'node:net';

/** Between a client and a node `put` and the gets; between nodes `store` and `compare`; `answer` everywhere. */
export const kinds = { put: 1, getOne: 2, getQuorum: 3, store: 4, compare: 5, answer: 6 } as const;

export interface Frame {
  readonly id: number;
  readonly kind: number;
  readonly key: string;
  readonly value: Buffer;
  /** The frame as it came. */
  readonly bytes: Buffer;
}

const headBytes = 11;
const chunkBytes = 256 * 1024;
const nothing: Buffer = Buffer.alloc(0);

export class FrameConnection {
  readonly #socket: Socket;
  readonly #onFrame: (frame: Frame) => void;
  #rest: Buffer = nothing;
  #chunk: Buffer = Buffer.allocUnsafeSlow(chunkBytes);
  #from = 0;
  #to = 0;

  constructor(socket: Socket, onFrame: (frame: Frame) => void) {
    this.#socket = socket.setNoDelay(true);
    this.#onFrame = onFrame;
    socket.on('data', (bytes: Buffer) => this.#receive(bytes));
  }

  send(kind: number, id: number, key = '', value: Buffer = nothing): void {
    const length = headBytes + key.length + value.length;
    if (this.#to + length > this.#chunk.length) this.#replaceChunk(length);
    if (this.#to === this.#from) process.nextTick(() => this.#flush());
    const [chunk, at] = [this.#chunk, this.#to];
    chunk.writeUInt32LE(length, at);
    chunk.writeUInt32LE(id, at + 4);
    chunk[at + 8] = kind;
    chunk.writeUInt16LE(key.length, at + 9);
    chunk.write(key, at + headBytes, 'latin1');
    value.copy(chunk, at + headBytes + key.length);
    this.#to = at + length;
  }

  close(): void {
    this.#socket.destroy();
  }

  /** What was written belongs to the socket, so a full chunk is left to it. */
  #replaceChunk(length: number): void {
    this.#flush();
    this.#chunk = Buffer.allocUnsafeSlow(Math.max(chunkBytes, length));
    this.#from = this.#to = 0;
  }

  #flush(): void {
    if (this.#to === this.#from) return;
    this.#socket.write(this.#chunk.subarray(this.#from, this.#to));
    this.#from = this.#to;
  }

  #receive(bytes: Buffer): void {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    let at = 0;
    while (all.length - at >= headBytes) {
      const end = at + all.readUInt32LE(at);
      if (end > all.length) break;
      const keyEnd = at + headBytes + all.readUInt16LE(at + 9);
      this.#onFrame({
        id: all.readUInt32LE(at + 4),
        kind: all[at + 8] ?? 0,
        key: all.toString('latin1', at + headBytes, keyEnd),
        value: all.subarray(keyEnd, end),
        bytes: all.subarray(at, end),
      });
      at = end;
    }
    this.#rest = all.subarray(at);
  }
}
