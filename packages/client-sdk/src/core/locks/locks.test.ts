/** Tests locks in virtual time against a store that loses chosen requests and answers. The simulator tests them against real nodes. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Entry } from '../operations/entry-reader.ts';
import { pause } from '../routing/signals.ts';
import { KvError } from '../values/errors.ts';
import type { WriteResult } from '../values/receipt.ts';
import { type LockOptions, Locks } from './acquire.ts';
import type { LockStore } from './lock-key.ts';

/** The faults of a write: it takes this long, and its request or its answer may be lost. */
interface Fault {
  readonly ms?: number;
  readonly loses?: 'request' | 'answer';
  readonly refused?: KvError;
}

const sleep = (ms: number) => new Promise((wake) => setTimeout(wake, ms));
const timers = {
  set(ms: number, run: () => void) {
    const timer = setTimeout(run, ms);
    return { cancel: () => clearTimeout(timer) };
  },
};
const ttlMs = 3000;

let held: { value: Uint8Array; version: string; expiresAt: number } | undefined;
let writes: number;
let faults: Fault[];
let closed: AbortController;

function entry(): Entry<Uint8Array> {
  const found = held !== undefined && Date.now() < held.expiresAt;
  return (found ? { found, ...held } : { found, version: 'absent' }) as Entry<Uint8Array>;
}

async function change(ifMatch: string | undefined, value?: Uint8Array): Promise<WriteResult> {
  const { ms = 1, loses, refused } = faults.shift() ?? {};
  const expiresAt = Date.now() + ttlMs;
  await sleep(ms);
  if (refused !== undefined) throw refused;
  const unknown = new KvError('WRITE_UNKNOWN', 'no answer', { outcome: 'unknown' });
  if (loses === 'request') throw unknown;
  if (ifMatch !== entry().version) throw new KvError('CONFLICT', 'another version');
  const version = `${(writes += 1).toString(16).padStart(16, '0')}-actor`;
  held = value && { value, version, expiresAt };
  if (loses === 'answer') throw unknown;
  return { version } as WriteResult;
}

const store: LockStore = {
  name: 'locks',
  getEntry: async () => entry(),
  set: (_, value, { ifMatch }) => change(ifMatch, value),
  delete: (_, { ifMatch }) => change(ifMatch),
  async *watch(_, { signal }) {
    for (let last: string | undefined; ; await pause(timers, 10, signal)) {
      if (signal.aborted) throw new KvError('ABORTED', 'aborted');
      const now = entry();
      if (now.version !== last) yield now;
      last = now.version;
    }
  },
};

let locks: Locks;
beforeEach(() => {
  vi.useFakeTimers();
  [held, writes, faults, closed] = [undefined, 0, [], new AbortController()];
  let ids = 0;
  const random = { next: () => 0.5, bytes: (count: number) => new Uint8Array(count).fill((ids += 1)) };
  const ports = { clock: { wallMs: () => 0, monotonicMs: () => Date.now() }, timers, random };
  locks = new Locks(store, {
    ports,
    timeoutMs: 5000,
    closed: closed.signal,
    isStrong: () => true,
    boundLatency: () => () => undefined,
  });
});
afterEach(() => vi.useRealTimers());

async function settled<Result>(promise: Promise<Result>): Promise<Result> {
  let isSettled = false;
  const settle = () => (isSettled = true);
  promise.then(settle, settle);
  while (!isSettled) await vi.advanceTimersToNextTimerAsync();
  return promise;
}

const wait = (options: LockOptions = {}) => locks.acquire('name', { ttlMs, ...options }, true);
const take = async () => (await settled(wait()))!;
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

describe('taking a lock', () => {
  it.each<Fault>([{ loses: 'request' }, { loses: 'answer' }, { ms: 0.9 * ttlMs }])(
    'succeeds with a full lease despite the fault %o',
    async (fault) => {
      faults = [fault];
      const lock = await take();
      expect(lock.token).toBe(BigInt(writes));
      expect(held!.expiresAt - Date.now()).toBeGreaterThan(0.99 * ttlMs);
    },
  );

  it.each<Fault>([{ ms: 100 }, { ms: 100, loses: 'answer' }])(
    'leaves no lock if it is aborted during a write: %o',
    async (fault) => {
      faults = [fault];
      const stop = new AbortController();
      setTimeout(() => stop.abort(), 50);
      await expect(settled(wait({ signal: stop.signal }))).rejects.toMatchObject({ code: 'ABORTED' });
      expect([writes, held]).toEqual([2, undefined]);
    },
  );

  it('fails with a TIMEOUT error that says why the lock was not taken', async () => {
    await take();
    await expect(settled(wait({ timeoutMs: 500 }))).rejects.toMatchObject({
      code: 'TIMEOUT',
      message: 'no lock within 500 ms: somebody else holds it',
    });
  });

  it.each([
    [{ ttlMs: 0 }, 'INVALID_TTL'],
    [{ timeoutMs: -1 }, 'INVALID_TIMEOUT'],
    [{ holder: 7 }, 'INVALID_OPTION'],
    [{ ttl: 5 }, 'INVALID_OPTION'],
  ])('refuses the options %o', async (options, code) => {
    await expect(wait(options as LockOptions)).rejects.toMatchObject({ code });
  });
});

describe('a held lock', () => {
  it('stays held if the request or the answer of a renewal is lost, and keeps its fencing token', async () => {
    const lock = await take();
    faults = [{ loses: 'answer' }, {}, { loses: 'request' }, {}, { loses: 'answer' }];
    await pass(5 * ttlMs);
    expect([lock.signal.aborted, lock.token, entry().found]).toEqual([false, 1n, true]);
  });

  it('aborts its signal before it expires if no renewal gets through', async () => {
    const lock = await take();
    faults = Array.from({ length: 100 }, () => ({ loses: 'request' }));
    const left = await settled(
      new Promise((done) => lock.signal.addEventListener('abort', () => done(held!.expiresAt - Date.now()))),
    );
    expect(left).toBe(ttlMs / 5);
    expect(lock.signal.reason).toMatchObject({
      code: 'LOCK_LOST',
      message: 'the lock could not be renewed: no answer',
    });
  });

  it('aborts its signal at once if a renewal is forbidden, or if the signal is read after a long pause of the process', async () => {
    const lock = await take();
    faults = [{ refused: new KvError('FORBIDDEN', 'no right') }];
    await pass(ttlMs / 2);
    expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST', cause: { code: 'FORBIDDEN' } });
    const next = await take();
    vi.setSystemTime(Date.now() + ttlMs);
    expect(next.signal.aborted).toBe(true);
  });

  it("notices that it was removed, and leaves the next holder's lock alone", async () => {
    const first = await take();
    held = undefined;
    const second = await take();
    await pass(ttlMs / 2);
    expect(first.signal.reason).toMatchObject({ code: 'LOCK_LOST' });
    expect(await settled(first.release())).toBe(false);
    expect([second.signal.aborted, entry().found]).toEqual([false, true]);
  });

  it('notices a removal long before its next renewal', async () => {
    const lock = await take();
    held = undefined;
    await pass(200);
    expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' });
  });

  it('is released after a renewal whose answer was lost, and then leaves no timer', async () => {
    const lock = await take();
    faults = [{ loses: 'answer' }];
    await pass(ttlMs / 3 + 10);
    expect(await settled(Promise.all([lock.release(), lock.release()]))).toEqual([true, true]);
    expect([held, lock.signal.aborted, vi.getTimerCount()]).toEqual([undefined, true, 0]);
  });

  it('ends with CLOSED when the client closes, and so does a call that waits for the lock', async () => {
    const lock = await take();
    const waiting = wait();
    closed.abort();
    await expect(settled(waiting)).rejects.toMatchObject({ code: 'CLOSED' });
    expect([lock.signal.reason, vi.getTimerCount()]).toMatchObject([{ code: 'CLOSED' }, 0]);
  });
});
