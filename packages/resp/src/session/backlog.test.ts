import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Host } from '../store/host.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { open } from '../testing/open-session.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const ofOwner = (owner: number): Host['budget'] => ({
  hold: () => true,
  reserve: () => ({ tenant: { owner, connection: 1 }, grow: () => undefined, release: () => undefined }),
});

/** Returns a store at which some reads have waited for a second, in which it has served this many others. */
async function withBacklog(served: number, waiting = 100) {
  const store = new MemoryStore();
  const read = store.read.bind(store);
  const held: (() => void)[] = [];
  store.read = async (...request) => {
    if (String(request[0][0]).startsWith('held')) await new Promise<void>((resolve) => held.push(resolve));
    return read(...request);
  };
  for (let index = 0; index < waiting; index++) open(store).send(`GET held:${index}`);
  for (let index = 0; index < served; index++) open(store).send(`GET quick:${index}`);
  await turn();
  vi.advanceTimersByTime(1000);
  /** Returns the replies to the commands, which a new connection sends together. */
  const ask = async (commands: string[], host: Partial<Host> = {}) => {
    const { send, writes } = open(store, { isOverloaded: () => true, ...host });
    send(...commands);
    await turn();
    await turn();
    return writes.join('');
  };
  return { ask, store, release: () => held.forEach((resolve) => resolve()) };
}

describe('an overloaded server', () => {
  it('refuses a command at once while it would wait too long', async () => {
    const { ask, release } = await withBacklog(10);
    expect(await ask(['GET a'])).toMatch(/^-TRYAGAIN .* nothing was changed/);
    release();
    await turn();
    expect(await ask(['GET a'])).toBe('$-1\r\n');
  });

  it('runs it if the backlog advances fast enough', async () => {
    const { ask } = await withBacklog(100);
    expect(await ask(['GET a'])).toBe('$-1\r\n');
  });

  it('keeps the backlog shorter while it refuses more commands than it serves', async () => {
    const { ask, store } = await withBacklog(100);
    vi.advanceTimersByTime(600);
    for (let index = 0; index < 180; index++) await ask(['GET a']);
    // These bring the expected wait down to 1.3 s.
    for (let index = 0; index < 25; index++) open(store).send(`GET quick:${index}`);
    await turn();
    expect(await ask(['GET a'])).toMatch(/^-TRYAGAIN/);
  });

  it('runs it beside a few slow commands', async () => {
    const { ask } = await withBacklog(0, 10);
    expect(await ask(['GET a'])).toBe('$-1\r\n');
  });

  it('runs the commands that follow a WATCH', async () => {
    const { store } = await withBacklog(10);
    const { send, writes } = open(store, { isOverloaded: () => true });
    for (const commands of [['WATCH a'], ['GET a'], ['MULTI', 'GET a', 'EXEC']]) {
      send(...commands);
      await turn();
      await turn();
    }
    expect(writes).toEqual(['+OK\r\n', '$-1\r\n', '+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n']);
  });

  it('runs pipelines, other kinds of commands, and the commands of other owners', async () => {
    const { ask } = await withBacklog(10);
    expect(await ask(['GET a', 'GET b'])).toBe('$-1\r\n$-1\r\n');
    expect(await ask(['GET a'], { budget: ofOwner(7) })).toBe('$-1\r\n');
    expect(await ask(['SET a 1'])).toBe('+OK\r\n');
  });

  it('answers the queued commands of a transaction that it refuses', async () => {
    const { ask } = await withBacklog(10);
    expect(await ask(['MULTI', 'GET a', 'EXEC'])).toMatch(/^\+OK\r\n\+QUEUED\r\n-TRYAGAIN /);
  });
});

it('a server with processor time to spare refuses nothing for its backlog, which may wait for other owners', async () => {
  const { ask } = await withBacklog(10);
  expect(await ask(['GET a'], { isOverloaded: () => false })).toBe('$-1\r\n');
});
