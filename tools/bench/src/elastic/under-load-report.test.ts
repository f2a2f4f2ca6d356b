import { expect, it } from 'vitest';
import { isFaultless } from './under-load-report.ts';

const phase = { seconds: 30, done: 1, failed: {}, p50Us: 1, p99Us: 1 };
const checked = { staleReads: 0, sloppyMisses: 1, lost: 0 };

it('a failed call, a stale read or a lost write spoils a run', () => {
  expect(isFaultless(checked, [phase])).toBe(true);
  expect(isFaultless({ ...checked, lost: 1 }, [phase])).toBe(false);
  expect(isFaultless({ ...checked, staleReads: 1 }, [phase])).toBe(false);
  expect(isFaultless(checked, [phase, { ...phase, failed: { UNREACHABLE: 1 } }])).toBe(false);
});
