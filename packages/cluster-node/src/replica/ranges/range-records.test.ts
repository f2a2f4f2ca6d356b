import { encodeRegisterMeta } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { registers } from './range-records.ts';

const version = { ms: 1, counter: 0, actor: '0'.repeat(32) };
const ballot = { counter: 1, proposer: 'p' };

describe('a register', () => {
  it('may become purgeable if it is a deletion or an unused promise', () => {
    const mayBe = (accepted: typeof ballot | undefined, deleted: boolean): boolean =>
      registers.mayBecomePurgeable(
        encodeRegisterMeta({ version, deleted, promised: ballot, ...(accepted && { accepted }) }),
      );
    expect(mayBe(undefined, false)).toBe(true);
    expect(mayBe(ballot, true)).toBe(true);
    expect(mayBe(ballot, false)).toBe(false);
  });
});
