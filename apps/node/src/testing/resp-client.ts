/** A Redis client that shows replies exactly as they were sent. Strings hold one byte in each character. */
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';

/** A scalar keeps its type byte: `+OK`, `:1`, `$value`, `-ERR …`. Null is `_`, `nil` or `nil array`. */
export type RawReply = string | RawReply[];

export class RespClient implements Disposable {
  readonly socket: Socket;
  readonly closed: Promise<void>;
  readonly #waiting: ((reply: RawReply) => void)[] = [];
  #input = '';

  constructor(port: number, tls?: ConnectionOptions) {
    const address = { host: '127.0.0.1', port, noDelay: true };
    this.socket = tls === undefined ? connect(address) : connectTls({ ...address, ...tls });
    this.socket.on('error', () => undefined).setEncoding('latin1');
    this.socket.on('data', (chunk: string) => this.#receive(chunk));
    this.closed = new Promise((resolve) => this.socket.once('close', () => resolve()));
    void this.closed.then(() => this.#waiting.splice(0).forEach((resolve) => resolve('closed')));
  }

  /** Resolves with `closed` if the connection ends first. */
  send(...words: readonly string[]): Promise<RawReply> {
    if (this.socket.closed) return Promise.resolve('closed');
    this.socket.write(
      `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`,
      'latin1',
    );
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Sends a pipeline. The words of each command are separated by spaces. */
  run(...commands: readonly string[]): Promise<RawReply[]> {
    return Promise.all(commands.map((command) => this.send(...command.split(' '))));
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }

  #receive(chunk: string): void {
    this.#input += chunk;
    for (let read = readReply(this.#input, 0); read !== undefined; read = readReply(this.#input, 0)) {
      this.#input = this.#input.slice(read.end);
      this.#waiting.shift()?.(read.reply);
    }
  }
}

function readReply(input: string, start: number): { reply: RawReply; end: number } | undefined {
  const lineEnd = input.indexOf('\r\n', start);
  if (lineEnd < 0) return undefined;
  const [type, line] = [input.charAt(start), input.slice(start, lineEnd)];
  const count = Number(line.slice(1));
  let end = lineEnd + 2;
  if (!'$=*%~'.includes(type)) return { reply: line, end };
  if (count < 0) return { reply: type === '$' ? 'nil' : 'nil array', end };
  if ('$='.includes(type)) {
    return end + count + 2 > input.length
      ? undefined
      : { reply: type + input.slice(end, end + count), end: end + count + 2 };
  }
  const items: RawReply[] = [];
  while (items.length < (type === '%' ? 2 * count : count)) {
    const item = readReply(input, end);
    if (item === undefined) return undefined;
    items.push(item.reply);
    end = item.end;
  }
  return { reply: items, end };
}
