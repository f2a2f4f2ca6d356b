import { Duplex } from 'node:stream';
import { vi } from 'vitest';
import { Session } from '../session/session.ts';
import type { Host } from '../store/host.ts';
import { MemoryStore } from '../store/memory-store.ts';
import type { Store } from '../store/store.ts';

/** Opens a session on a socket in memory. With `reads: false` its client reads no reply. */
export function open(
  store: Store = new MemoryStore(),
  { reads = true, ...host }: { reads?: boolean } & Partial<Host> = {},
) {
  let output = '';
  const writes: string[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _, done) => {
      output += chunk.toString('latin1');
      writes.push(chunk.toString('latin1'));
      if (reads) done();
    },
  });
  const session = new Session(socket, { databases: new Map([[0, store]]), ...host });
  const send = (...commands: string[]) => socket.push(commands.map((command) => `${command}\r\n`).join(''), 'latin1');
  /** Returns the lines of the replies, without those that give a length. */
  const run = async (...commands: string[]) => {
    send(...commands, 'ECHO end');
    await vi.waitUntil(() => output.endsWith('end\r\n') || socket.writableEnded, { interval: 1 });
    const lines = output.split('\r\n').filter((line) => !/^(\$\d+|end|)$/.test(line));
    output = '';
    return lines;
  };
  return { socket, session, send, run, writes };
}

/** Returns a command for `send` and `run` whose words may be too long for an inline command. */
export function bulk(...words: readonly string[]): string {
  return `*${words.length}${words.map((word) => `\r\n$${word.length}\r\n${word}`).join('')}`;
}
