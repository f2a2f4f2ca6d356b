import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type KeyedOperation, runInKeyOrder } from './key-order.ts';

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function mustWait(later: KeyedOperation | undefined, earlier: readonly (KeyedOperation | undefined)[]): number[] {
  const ofKey = [...earlier.keys()].filter((index) => later !== undefined && earlier[index]?.key === later.key);
  const lastOther = ofKey.findLastIndex((index) => !later?.group || earlier[index]?.group !== later.group);
  return ofKey.slice(0, lastOther + 1);
}

describe('runInKeyOrder', () => {
  it('begins an operation only after the earlier ones of its key, and leaves no place unused', async () => {
    const keyed = fc.record({ key: fc.constantFrom('a', 'b', 'c'), group: fc.constantFrom('get', 'set', undefined) });
    const batches = fc.array(fc.option(keyed, { nil: undefined }), { maxLength: 20, size: 'max' });
    await fc.assert(
      fc.asyncProperty(
        batches,
        fc.integer({ min: 1, max: 5 }),
        fc.array(fc.nat(), { minLength: 20 }),
        async (batch, atOnce, picks) => {
          const running = new Map<number, () => void>();
          const ended = new Set<number>();
          const results = runInKeyOrder(
            batch,
            () => atOnce,
            (index) => new Promise((end) => running.set(index, () => end(-index))),
          );
          while (ended.size < batch.length) {
            const free = [...batch.keys()].filter(
              (index) =>
                !ended.has(index) && mustWait(batch[index], batch.slice(0, index)).every((each) => ended.has(each)),
            );
            expect(free).toEqual(expect.arrayContaining([...running.keys()]));
            expect(running.size).toBe(Math.min(atOnce, free.length));
            const [index, end] = [...running][picks[ended.size]! % running.size]!;
            running.delete(index);
            ended.add(index);
            end();
            await turn();
          }
          expect(await results).toEqual(batch.map((_, index) => -index));
        },
      ),
    );
  });

  it('begins no operation while more run than a lowered limit allows', async () => {
    let limit = 3;
    const running: (() => void)[] = [];
    const results = runInKeyOrder(
      Array.from({ length: 5 }, () => undefined),
      () => limit,
      (index) => new Promise((end) => running.push(() => end(index))),
    );
    limit = 1;
    const counts: number[] = [];
    while (running.length > 0) {
      counts.push(running.length);
      running.shift()!();
      await turn();
    }
    expect(counts).toEqual([3, 2, 1, 1, 1]);
    expect(await results).toEqual([0, 1, 2, 3, 4]);
  });

  it('rejects if an operation does', async () => {
    const defect = new Error('a defect');
    await expect(
      runInKeyOrder(
        [undefined],
        () => 1,
        () => Promise.reject(defect),
      ),
    ).rejects.toBe(defect);
  });
});
