import { describe, expect, it } from 'vitest';
import { checkKeyHistories, type KeyCall } from './key-history.ts';

type Write = Pick<KeyCall, 'kind'> & Partial<KeyCall>;

/** Returns the failed checks for overlapping writes, after which a read found `value`. */
function failedChecks(keyspace: KeyCall['keyspace'], writes: readonly Write[], value: number | undefined): string[] {
  const common = { client: 'a', keyspace, key: 'k', outcome: 'succeeded', startedAt: 0, endedAt: 1 } as const;
  const calls: Write[] = [...writes, { kind: 'get', value, startedAt: 2, endedAt: 3 }];
  const history = calls.map((call, id) => ({ ...common, id, ...call }));
  return checkKeyHistories(history.reverse()).map(({ check }) => check);
}

const set = (value: number, more: Partial<KeyCall> = {}): Write => ({ kind: 'set', value, ...more });
const increment = (sum?: number): Write => ({ kind: 'increment', value: sum });
const refused = { outcome: 'refused' } as const;
const unknown = { outcome: 'unknown' } as const;
const older = { version: '1' };
const newer = { version: '2' };

type Case = [what: string, writes: Write[], found: number | undefined, failed: string[]];

describe('checkKeyHistories', () => {
  it.each<Case>([
    ['accepts writes in call order', [set(10), increment(11), increment()], 12, []],
    ['accepts any order between clients', [set(10), set(20, { client: 'b' })], 10, []],
    ['accepts any order between increments', [increment(2), increment(1)], 2, []],
    ['accepts a late write of unknown outcome', [set(10, unknown), set(20)], 10, []],
    ['finds a deleted key that stays', [set(10), { kind: 'delete' }], 10, ['call-order']],
    ['finds reordering around a failed write', [set(10), set(20, unknown), set(30)], 10, ['call-order']],
    ['finds an increment that passed a set', [set(10), increment(1)], 10, ['call-order']],
    ['finds reordering that no read saw', [set(10, newer), set(20, older), set(30)], 30, ['call-order']],
    ['finds a refused write that was applied', [set(10, refused)], 10, ['linearizability']],
    ['finds an increment that counted twice', [increment()], 2, ['linearizability']],
  ])('in a strong keyspace %s', (_what, writes, found, failed) => {
    expect(failedChecks('strong', writes, found)).toEqual(failed);
  });

  it.each<Case>([
    ['accepts versions in call order', [set(10, older), set(20, newer)], 20, []],
    ['accepts a write of unknown outcome', [set(10, older), set(20, unknown)], 20, []],
    ['finds an earlier call that wins', [set(10, newer), set(20, older)], 10, ['call-order']],
    ['finds a lost write', [set(10, older)], undefined, ['no-lost-write']],
    ['finds a refused write that was applied', [set(10, older), set(20, refused)], 20, ['no-lost-write']],
  ])('in an eventual keyspace %s', (_what, writes, found, failed) => {
    expect(failedChecks('eventual', writes, found)).toEqual(failed);
  });
});
