import { noOperations } from '@kv/quorum';
import { encodeRegisterMeta, encodeRegisterValue } from '@kv/wire';
import { expect, it } from 'vitest';
import { tombstoneRecord } from '../../base/record.ts';
import { hasReadableEntries } from './service.ts';

it('a page with a register that no acceptor can read is an invalid reply', () => {
  const version = { ms: 1, counter: 0, actor: '0'.repeat(32) };
  const key = Uint8Array.of(1);
  const meta = encodeRegisterMeta({ version, accepted: { counter: 1, proposer: 'p' }, deleted: true });
  const value = encodeRegisterValue({ ...tombstoneRecord(version), memory: noOperations });
  const isTaken = (copied: Uint8Array): boolean => {
    const entries = [{ key, meta, value: copied }];
    return hasReadableEntries({ type: 'copied-range', entries, isLast: true, busyForMs: 0 });
  };
  expect(isTaken(value)).toBe(true);
  for (const damaged of [value.subarray(0, 3), value.with(0, 9), new Uint8Array(0)]) {
    expect(isTaken(damaged)).toBe(false);
  }
});
