import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ReplyError } from '../protocol/reply.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { open } from '../testing/open-session.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

it('delays only a crowd of refusals, by 4.5 s at most, and none beyond a stop', async () => {
  const store = new MemoryStore();
  store.read = () => Promise.reject(new ReplyError('busy', 'TRYAGAIN'));
  const clients = Array.from({ length: 1300 }, () => open(store));
  const waiting = async (afterMs: number) => {
    vi.advanceTimersByTime(afterMs);
    await turn();
    await turn();
    return clients.filter(({ session }) => session.running > 0).length;
  };
  clients.forEach(({ send }, index) => send(`GET key:${index}`));
  expect(await waiting(0)).toBe(1100);
  expect(await waiting(1000)).toBe(900);
  clients.at(-1)?.session.stop();
  expect(await waiting(0)).toBe(899);
  expect(await waiting(3500)).toBe(0);

  await waiting(1000);
  clients.slice(0, 100).forEach(({ send }) => send('GET key'));
  expect(await waiting(0)).toBe(0);
});
