import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Version } from '../versions/version.ts';
import { noOperations, type OperationMemory, recall, remember, rememberLast } from './operation-memory.ts';

const id = (ms: number, actor = 'a'): Version => ({ ms, counter: 0, actor: actor.repeat(32) });

describe('remember and recall', () => {
  it('recall() returns the result of a remembered operation, and reports other operations as new', () => {
    const memory = remember<string>(noOperations, id(5), 'five', 2);
    expect(recall(memory, id(5))).toEqual({ kind: 'done', result: 'five' });
    expect(recall(memory, id(5, 'b'))).toEqual({ kind: 'new' });
    expect(recall(memory, id(4))).toEqual({ kind: 'new' });
  });

  it('recall() returns `forgotten` for evicted operations, and for unknown operations with older stamps', () => {
    let memory: OperationMemory<number> = noOperations;
    for (const ms of [7, 3, 8, 9]) memory = remember(memory, id(ms), ms, 2);
    expect(memory.recent.map(({ result }) => result)).toEqual([8, 9]);
    expect([3, 6, 7].map((ms) => recall(memory, id(ms)).kind)).toEqual(['forgotten', 'forgotten', 'forgotten']);
    expect([8, 10].map((ms) => recall(memory, id(ms)).kind)).toEqual(['done', 'new']);
    expect(recall(memory, id(8, 'b')).kind).toBe('new');
  });
});

describe('rememberLast', () => {
  const limits = { few: 3, many: 6, crowdedMs: 10 };

  it("lets recall() report a client's next operation as new, even after many operations of another client", () => {
    let memory: OperationMemory<number> = noOperations;
    for (let ms = 1; ms <= 20; ms += 1) memory = rememberLast(memory, id(ms, ms === 2 ? 'b' : 'a'), ms, limits);
    expect([3, 4].map((ms) => recall(memory, id(ms, 'b')).kind)).toEqual(['new', 'new']);
    expect(recall(memory, id(2, 'b'))).toEqual({ kind: 'done', result: 2 });
    expect([recall(memory, id(1, 'b')).kind, recall(memory, id(3, 'c')).kind]).toEqual(['forgotten', 'forgotten']);
    expect(recall(memory, id(3)).kind).toBe('forgotten');
  });

  it('keeps `few` operations, or up to `many` if they fall within crowdedMs', () => {
    const filled = (step: number): number => {
      let memory: OperationMemory<number> = noOperations;
      for (let count = 1; count <= 20; count += 1) memory = rememberLast(memory, id(count * step), count, limits);
      return memory.recent.length;
    };
    expect([filled(1), filled(100)]).toEqual([limits.many, limits.few + 1]);
  });

  it('never reports an applied operation as new, even if older members update the same memory with remember()', {
    tags: 'thorough',
  }, async () => {
    const operation = fc.record({ ms: fc.integer({ min: 1, max: 30 }), actor: fc.constantFrom('a', 'b', 'c') });
    const turn = fc.record({ operation, isOld: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(turn, { maxLength: 60, size: 'max' }), (turns) => {
        const done = new Set<string>();
        let memory: OperationMemory<string> = noOperations;
        for (const {
          operation: { ms, actor },
          isOld,
        } of turns) {
          const its = id(ms, actor);
          const name = `${ms}${actor}`;
          const known = isOld ? recallOfOld(memory, ms, name) : recall(memory, its).kind;
          if (done.has(name)) expect(known).not.toBe('new');
          if (known !== 'new') continue;
          done.add(name);
          memory = isOld ? remember(memory, its, name, limits.few) : rememberLast(memory, its, name, limits);
          expect(memory.recent.length).toBeLessThanOrEqual(limits.many);
        }
      }),
      { numRuns: 3000 },
    );
  });
});

/** The `recall` of release 0.1.0, which uses only the `forgotten` stamp and ignores the order within a client. */
function recallOfOld({ recent, forgotten }: OperationMemory<string>, ms: number, name: string): string {
  if (recent.some(({ id: its, result }) => its.ms > 0 && result === name)) return 'done';
  return forgotten !== undefined && ms <= forgotten.ms ? 'forgotten' : 'new';
}
