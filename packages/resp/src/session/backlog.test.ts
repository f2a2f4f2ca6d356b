import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MemoryStore } from '../store/memory-store.ts';
import { open } from '../testing/open-session.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

/** Makes a store in which `waiting` reads have waited for a second, while it has served `served` others. */
async function withBacklog(served: number, waiting = 100) {
  const store = new MemoryStore();
  const host = { isOverloaded: vi.fn(() => true) };
  const read = store.read.bind(store);
  const held: (() => void)[] = [];
  store.read = async (...request) => {
    if (String(request[0][0]).startsWith('held')) await new Promise<void>((resolve) => held.push(resolve));
    return read(...request);
  };
  for (let index = 0; index < waiting; index++) open(store, host).send(`GET held:${index}`);
  for (let index = 0; index < served; index++) open(store, host).send(`GET quick:${index}`);
  await turn();
  vi.advanceTimersByTime(1000);
  const get = async () => {
    const { send, writes } = open(store, host);
    send('GET a');
    await turn();
    await turn();
    return writes.join('');
  };
  return { get, host, release: () => held.forEach((resolve) => resolve()) };
}

describe('a host that only says whether it is overloaded', () => {
  it('refuses a command at once while it would wait too long', async () => {
    const { get, release } = await withBacklog(10);
    expect(await get()).toMatch(/^-TRYAGAIN .* nothing was changed/);
    release();
    await turn();
    expect(await get()).toBe('$-1\r\n');
  });

  it('runs it while the host is not overloaded', async () => {
    const { get, host } = await withBacklog(10);
    host.isOverloaded.mockReturnValue(false);
    expect(await get()).toBe('$-1\r\n');
  });

  it('runs it if the backlog advances fast enough', async () => {
    const { get } = await withBacklog(100);
    expect(await get()).toBe('$-1\r\n');
  });

  it('runs it beside a few slow commands', async () => {
    const { get } = await withBacklog(0, 10);
    expect(await get()).toBe('$-1\r\n');
  });
});
