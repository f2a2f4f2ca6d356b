import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import type { Host } from '../store/host.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { open } from '../testing/open-session.ts';

/** Sends each group of commands together, after the replies to the one before. Returns the writes of the server. */
async function writesFor(groups: string[][], host: Partial<Host> = { shed: () => true }): Promise<string[]> {
  const { send, writes } = open(new MemoryStore(), host);
  for (const commands of groups) {
    send(...commands);
    await turn();
    await turn();
  }
  return writes;
}

describe('a host that sheds load', () => {
  it('is asked with the demand and the tenant, and gets the memory of a refused command back', async () => {
    const tenant = { owner: 7, connection: 1 };
    const release = vi.fn();
    const budget = { hold: () => true, reserve: () => ({ tenant, grow: () => undefined, release }) };
    const shed = vi.fn<NonNullable<Host['shed']>>(({ kind }) => kind === 'write');
    const [refusal, value] = await writesFor([['SET a 1'], ['GET a']], { budget, shed });
    expect(refusal).toMatch(/^-TRYAGAIN .* nothing was changed/);
    expect(value).toBe('$-1\r\n');
    expect(shed).toHaveBeenLastCalledWith(expect.objectContaining({ kind: 'read', keys: 1 }), tenant);
    expect(release).toHaveBeenCalledTimes(2);
  });

  it('runs the commands that follow a WATCH', async () => {
    const writes = await writesFor([['WATCH a'], ['GET a'], ['MULTI', 'GET a', 'EXEC']]);
    expect(writes).toEqual(['+OK\r\n', '$-1\r\n', '+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n']);
  });

  it('runs pipelines', async () => {
    expect((await writesFor([['GET a', 'GET b']])).join('')).toBe('$-1\r\n$-1\r\n');
  });

  it('answers the queued commands of a transaction that it refuses', async () => {
    expect((await writesFor([['MULTI', 'GET a', 'EXEC']])).join('')).toMatch(/^\+OK\r\n\+QUEUED\r\n-TRYAGAIN /);
  });
});
