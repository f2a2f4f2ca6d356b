import type { Version } from '@kv/quorum';
import { decodeRecordMeta, encodeRecordMeta, type RegisterValue } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import { noVersion, type StoredRecord, tombstoneRecord } from '../../base/record.ts';
import type { RequestCondition } from '../../base/requests.ts';
import { changeOnce, type KeyChange, rememberedOperations, withoutExpired } from './register-change.ts';

const actor = (n: number) => n.toString(16).padStart(32, '0');
const version = (ms: number, by = 1): Version => ({ ms, counter: 0, actor: actor(by) });
const none: RequestCondition = { type: 'none' };
const absent: RequestCondition = { type: 'absent' };

function value(text: string, deadline?: number): (version: Version) => StoredRecord {
  const fields = { kind: 'value', codec: 0, rawLength: text.length, contentType: 'text/plain' } as const;
  return (version) => ({
    meta: encodeRecordMeta({ ...fields, version, ...(deadline !== undefined && { deadline }) }),
    value: new TextEncoder().encode(text),
  });
}

function change(operation: Version, more: Partial<KeyChange> = {}): KeyChange {
  return { operation, condition: none, record: value('text'), nowMs: 0, ...more };
}

/** The value after the changes, made one after the other. */
function after(...changes: readonly KeyChange[]): RegisterValue | undefined {
  return changes.reduce<RegisterValue | undefined>(
    (current, one) => changeOnce(one)(current).next ?? current,
    undefined,
  );
}

const metaOf = (current: RegisterValue | undefined) => current && decodeRecordMeta(current.meta);

describe('a change of a register', () => {
  it('uses the timestamp of its operation as the version, but always exceeds the previous version', () => {
    expect(changeOnce(change(version(5)))(undefined).result).toEqual({ outcome: 'applied', version: version(5) });
    const current = after(change(version(5)));
    expect(changeOnce(change(version(7)))(current).result).toMatchObject({ version: version(7) });
    expect(changeOnce(change(version(3, 9)))(current).result).toMatchObject({
      version: { ms: 5, counter: 1, actor: actor(9) },
    });
    expect(changeOnce(change(version(5, 9)))(current).result).toMatchObject({ version: { ms: 5, counter: 1 } });
  });

  it('with the condition absent-since, fails if the key was created and deleted after that version', () => {
    const ask = (since: Version, current: RegisterValue | undefined) =>
      changeOnce(change(version(9), { condition: { type: 'absent-since', version: since } }))(current).result.outcome;
    const deleted = after(change(version(5)), change(version(6), { record: tombstoneRecord }));
    const purged = { ...tombstoneRecord({ ...noVersion, ms: 7 }), memory: { recent: [], forgotten: undefined } };
    expect([ask(version(6), deleted), ask(noVersion, undefined), ask(noVersion, purged)]).not.toContain('conflict');
    expect([ask(version(4), deleted), ask(noVersion, deleted)]).toEqual(['conflict', 'conflict']);
    expect(ask(version(6), after(change(version(5))))).toBe('conflict');
  });

  it('is applied if its condition holds, and is otherwise a conflict that names the present value', () => {
    const current = after(change(version(5)));
    const ask = (condition: RequestCondition, ...[of]: [RegisterValue?]) =>
      changeOnce(change(version(6), { condition }))(of).result;
    expect(ask(absent).outcome).toBe('applied');
    expect(ask({ type: 'version', version: version(5) }, current).outcome).toBe('applied');
    const conflict = { outcome: 'conflict', version: version(5), current: { value: current?.value } };
    expect(ask(absent, current)).toMatchObject(conflict);
    expect(ask({ type: 'version', version: version(4) }, current)).toMatchObject(conflict);
    expect(ask({ type: 'version', version: version(4) })).toEqual({ outcome: 'conflict' });
    const later: RequestCondition = { type: 'test', holds: (held) => held !== undefined && held.ms > 4 };
    expect(ask(later, current).outcome).toBe('applied');
    expect(ask(later)).toEqual({ outcome: 'conflict' });
  });

  it('treats a tombstone as an absent key, which matches no version', () => {
    const deleted = after(change(version(5)), change(version(6), { record: tombstoneRecord }));
    expect(metaOf(deleted)).toEqual({ kind: 'tombstone', version: version(6) });
    const ask = (condition: RequestCondition) => changeOnce(change(version(7), { condition }))(deleted).result;
    expect(ask({ type: 'version', version: version(6) })).toEqual({ outcome: 'conflict' });
    expect(ask(absent).outcome).toBe('applied');
  });

  it('is applied once however often it is retried, whatever changes followed it', () => {
    const retried = change(version(5), { condition: absent });
    const current = after(retried, change(version(6)), change(version(7), { record: tombstoneRecord }));
    const again = changeOnce(retried)(current);
    expect(again).toEqual({ result: { outcome: 'applied', version: version(5) } });
  });

  it('stays a conflict on a retry, although its condition would hold by now', () => {
    const loser = change(version(6), { condition: absent });
    const current = after(change(version(5)), loser, change(version(7), { record: tombstoneRecord }));
    expect(changeOnce(loser)(current)).toEqual({ result: { outcome: 'conflict', version: version(5) } });
    const early = change(version(6), { condition: { type: 'version', version: version(9) } });
    const later = after(change(version(5)), early, change(version(9)));
    expect(changeOnce(early)(later).result).toMatchObject({ outcome: 'conflict', version: version(5) });
    expect(changeOnce(early)(after(early, change(version(9))))).toEqual({ result: { outcome: 'conflict' } });
    const stale = change(version(6), { condition: { type: 'version', version: version(4) } });
    expect(changeOnce(stale)(after(change(version(5)))).next).toBeUndefined();
  });

  it('ends as forgotten, never as a conflict, if it is older than all remembered operations', () => {
    const most = rememberedOperations.many;
    const many = Array.from({ length: most }, (_, index) => change(version(10 + index)));
    const current = after(...many);
    expect(current?.memory.recent).toHaveLength(most);
    const forgotten = { outcome: 'forgotten', forgotten: { ms: 10, counter: 0 } };
    expect(changeOnce(change(version(10), { condition: absent }))(current).result).toEqual(forgotten);
    expect(changeOnce(change(version(3)))(current).result).toEqual(forgotten);
    expect(changeOnce(change(version(11)))(current).result).toMatchObject({ outcome: 'applied' });
  });

  it('deletes an expired value, whether the change is applied or ends in a conflict', () => {
    const current = after(change(version(5), { record: value('short', 100) }));
    const stands = { nowMs: 99 };
    const over = { nowMs: 100 };
    expect(withoutExpired(current, 99)).toBe(current);
    expect(metaOf(withoutExpired(current, 100))).toEqual({ kind: 'tombstone', version: version(5) });
    const matching: RequestCondition = { type: 'version', version: version(5) };
    expect(changeOnce(change(version(6), { condition: matching, ...stands }))(current).result.outcome).toBe('applied');
    const refused = changeOnce(change(version(6), { condition: matching, ...over }))(current);
    expect(refused.result).toEqual({ outcome: 'conflict' });
    expect(metaOf(refused.next)?.kind).toBe('tombstone');
    expect(changeOnce(change(version(6), { condition: absent, ...over }))(current).result.outcome).toBe('applied');
  });

  it('raises the version only if it is applied', async () => {
    const any = fc.record({
      operation: fc.integer({ min: 1, max: 40 }).map((ms) => version(ms)),
      condition: fc.constantFrom(none, absent, { type: 'version', version: version(3) } as const),
      deletes: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(any, { maxLength: 60 }), (changes) => {
        let current: RegisterValue | undefined;
        const done = new Map<number, unknown>();
        for (const { operation, condition, deletes } of changes) {
          const record = deletes ? tombstoneRecord : value('x');
          const { next, result } = changeOnce({ operation, condition, record, nowMs: 0 })(current);
          const before = metaOf(current)?.version.ms ?? 0;
          const stamp = metaOf(next ?? current)?.version;
          const isNew = result.outcome === 'applied' && !done.has(operation.ms);
          if (isNew) expect(stamp).toEqual(result.version);
          // The first conflict on an absent key creates a tombstone, which remembers the conflict, and which no client wrote.
          else expect(stamp).toEqual(metaOf(current)?.version ?? (next && { ...operation, actor: noVersion.actor }));
          if (isNew) expect(stamp!.ms).toBeGreaterThanOrEqual(before);
          if (result.outcome === 'applied') {
            expect(done.get(operation.ms) ?? result.version).toEqual(result.version);
            done.set(operation.ms, result.version);
          } else if (result.outcome === 'conflict') expect(done.has(operation.ms)).toBe(false);
          current = next ?? current;
          expect(current?.memory.recent.length ?? 0).toBeLessThanOrEqual(rememberedOperations.many);
        }
      }),
    );
  });
});
