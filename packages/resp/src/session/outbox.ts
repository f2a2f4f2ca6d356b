import type { Writable } from 'node:stream';

/** Small replies are joined at this number, because each string costs more memory than its few bytes. */
const maxParts = 256;
/** One write is at most this large, so that the progress of a slow reader shows. */
const maxWriteBytes = 256 * 1024;

/** The replies that wait for the socket. It has one write in progress at most. */
export class Outbox {
  /** Bytes that have not left the process. */
  bytes = 0;
  /** The number of completed writes. */
  writes = 0;
  readonly #socket: Writable;
  readonly #onWritten: () => void;
  readonly #chunks: string[] = [];
  #parts: string[] = [];
  /** The size of the write in progress. */
  #writing = 0;
  #isDiscarding = false;

  constructor(socket: Writable, onWritten: () => void) {
    this.#socket = socket;
    this.#onWritten = onWritten;
    // A write fails if the client has closed without reading. Node.js would then destroy the socket, and with it the
    // commands that wait in the kernel. Reading goes on instead, and finds the end of the connection after them.
    const write = socket._write.bind(socket);
    socket._write = (chunk, encoding, done) =>
      write(chunk, encoding, (error) => {
        if (error) this.discard();
        done();
      });
  }

  /** Drops all replies, also later ones. */
  discard(): void {
    this.#isDiscarding = true;
    this.#chunks.length = 0;
    this.#parts = [];
    this.#writing = 0;
    this.bytes = 0;
  }

  add(encoded: string): void {
    if (this.#isDiscarding) return;
    this.bytes += encoded.length;
    if (this.#parts.push(encoded) === maxParts) this.#join();
  }

  flush(): void {
    if (this.#writing > 0 || this.bytes === 0) return;
    if (this.#chunks.length === 0) this.#join();
    const chunk = this.#chunks.shift() ?? '';
    if (chunk.length > maxWriteBytes) this.#chunks.unshift(chunk.slice(maxWriteBytes));
    this.#writing = Math.min(chunk.length, maxWriteBytes);
    this.#socket.write(chunk.slice(0, maxWriteBytes), 'latin1', this.#written);
  }

  readonly #written = (): void => {
    this.bytes -= this.#writing;
    this.#writing = 0;
    this.writes += 1;
    this.#onWritten();
  };

  #join(): void {
    this.#chunks.push(this.#parts.join(''));
    this.#parts = [];
  }
}
