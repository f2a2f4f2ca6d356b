import { Duplex } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import { ByteBudget } from '@kv/cluster-node/internal';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import type { RedisMember } from './keyspace-store.ts';
import { RedisServer } from './redis-server.ts';

afterEach(() => void vi.useRealTimers());

/** The tests send only commands that need no keyspace. */
function connect({ reads }: { reads: boolean }) {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const countClosing = vi.fn();
  const limiter = { admit: vi.fn(), replace: vi.fn(), begin: vi.fn(), end: vi.fn(), countClosing };
  const server = new RedisServer({
    databases: new Map([[0, 'redis']]),
    limiter,
    gate: undefined,
    maxReplyBytes: 1e6,
    log: console,
  });
  onTestFinished(() => server.close());
  server.open({
    health: { problems: [] },
    status: () => ({ name: 'node-1' }),
    entrance: { admission: new ByteBudget({ total: 1e6, perClient: 1e6 }) },
  } as unknown as RedisMember);
  const socket = new Duplex({ read: () => undefined, write: (_, __, done) => void (reads && done()) });
  server.server.emit('connection', socket);
  const sendAndWait = async (text: string, seconds: number) => {
    socket.push(text);
    await turn();
    vi.advanceTimersByTime(1000 * seconds);
  };
  return { socket, countClosing, sendAndWait };
}

it.each([
  { input: 'PIN', reads: true, reason: 'slow-request' },
  { input: '*2\r\n$4\r\n', reads: true, reason: 'slow-request' },
  { input: 'PING\r\n', reads: false, reason: 'unread' },
])('RedisServer closes a stalled connection after 30 s as $reason (%#)', async ({ input, reads, reason }) => {
  const { socket, countClosing, sendAndWait } = connect({ reads });
  await sendAndWait(input, 29);
  expect(socket.destroyed).toBe(false);
  await sendAndWait('x', 2);
  expect(socket.destroyed).toBe(true);
  expect(countClosing.mock.calls).toEqual([[reason]]);
});

it('RedisServer keeps a connection that completes a command every 20 s, and an idle connection', async () => {
  const { socket, sendAndWait } = connect({ reads: true });
  for (const text of ['PI', 'NG\r\nPI', 'NG\r\nPI']) await sendAndWait(text, 20);
  await sendAndWait('NG\r\n', 3600);
  expect(socket.destroyed).toBe(false);
});
