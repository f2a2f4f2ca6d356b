import { describe, expect, it } from 'vitest';
import { codeOf, turns } from '../../testing/store.ts';
import { type ReadOptions, ReadQueue } from './read-queue.ts';

function disk(limit: number) {
  const clock = { now: 0 };
  const queue = new ReadQueue(limit, () => clock.now);
  const begun: string[] = [];
  const ends = new Map<string, () => void>();
  const read = (name: string, options?: ReadOptions) =>
    queue.enqueue(() => {
      begun.push(name);
      return new Promise((resolve) => ends.set(name, () => resolve(new Uint8Array(0))));
    }, options);
  const end = async (...names: string[]) => {
    for (const name of names) ends.get(name)!();
    await turns();
  };
  return { clock, queue, begun, read, end };
}

describe('ReadQueue', () => {
  it('keeps at most `limit` reads in flight, and starts the others in order', async () => {
    const { queue, begun, read, end, clock } = disk(2);
    for (const name of 'abcd') void read(name);
    expect([begun, queue.inFlight, queue.waiting]).toEqual([['a', 'b'], 2, 2]);
    clock.now = 5;
    await end('b');
    expect(begun).toEqual(['a', 'b', 'c']);
    expect(queue.counts).toEqual({ diskReads: 1, diskReadMs: 5, droppedReads: 0 });
  });

  it('serves flows round-robin by their first number (customer), and within each by their second (connection)', async () => {
    const { begun, read, end } = disk(1);
    void read('running');
    for (const name of 'abc') void read(name, { flow: [1, 1] });
    void read('d', { flow: [1, 2] });
    for (const name of 'xy') void read(name, { flow: [2, 1] });
    void read('-');
    for (let reads = 0; reads < 7; reads++) await end(begun.at(-1)!);
    expect(begun.slice(1).join('')).toBe('ax-dybc');
  });

  it('when full, drops only the reads of flows that have reached their share', async () => {
    const { queue, read } = disk(1);
    const queueMany = (count: number, flow: number[]) => {
      const before = queue.waiting;
      for (let reads = 0; reads < count; reads++) read('', { flow, deadlineMs: 1000 }).catch(() => undefined);
      return queue.waiting - before;
    };
    expect([queueMany(5000, [1, 1]), queueMany(5000, [2, 1]), queueMany(5000, [1, 2])]).toEqual([4096, 2048, 1024]);
  });

  it('limits background reads to a quarter of the reads in flight, even if no request waits', () => {
    const { begun, read } = disk(8);
    for (const name of 'abcd') void read(name, { background: true });
    void read('request');
    expect(begun).toEqual(['a', 'b', 'request']);
  });

  it('prefers requests, but always keeps one background read in flight', async () => {
    const { begun, read, end } = disk(8);
    for (const name of '12345678') void read(name);
    for (const name of 'ab') void read(name, { background: true });
    for (const name of 'xyz') void read(name);
    await end('1', '2', '3');
    expect(begun.slice(8)).toEqual(['a', 'x', 'y']);
    await end('a', '4');
    expect(begun.slice(11)).toEqual(['b', 'z']);
  });

  it('drops a read whose deadline passed while it waited', async () => {
    const { queue, begun, read, end, clock } = disk(1);
    void read('first');
    const late = codeOf(() => read('late', { deadlineMs: 10 }));
    void read('in time', { deadlineMs: 20 });
    clock.now = 11;
    await end('first');
    expect([await late, begun, queue.counts.droppedReads]).toEqual(['READ_DROPPED', ['first', 'in time'], 1]);
  });

  it('when full, refuses only reads that have a deadline', async () => {
    const { queue, read } = disk(1);
    for (let i = 0; i <= 4096; i++) void read('', { deadlineMs: 1 });
    expect(await codeOf(() => read('', { deadlineMs: 1 }))).toBe('READ_DROPPED');
    void read('');
    expect(queue.waiting).toBe(4097);
  });

  it('starts the next read after a read fails', async () => {
    const { queue, begun, read } = disk(1);
    const failed = queue.enqueue(() => Promise.reject(new Error('EIO')), undefined);
    void read('next');
    await expect(failed).rejects.toThrow('EIO');
    expect(begun).toEqual(['next']);
  });
});
