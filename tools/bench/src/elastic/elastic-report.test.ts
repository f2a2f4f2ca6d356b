import { describe, expect, it } from 'vitest';
import { judgeElastic } from './elastic-report.ts';
import type { Elastic } from './elastic-run.ts';

const phase = { seconds: 60, done: 60_000, failed: {}, p50Us: 1000, p99Us: 10_000 };
const move = { ...phase, copies: 192, takenCopies: 194, idealCopies: 192 };
const good: Elastic = {
  before: phase,
  joining: move,
  between: phase,
  leaving: move,
  staleReads: 0,
  sloppyMisses: 0,
  lost: 0,
};

const reached = (run: Elastic) => judgeElastic(run).map((target) => `${target.workload} ${target.reached}`);

describe('what a run with a node that joins and leaves says', () => {
  it('is good within the figures', () => {
    expect(reached(good)).toEqual(['time aim', 'copies must', 'latency aim']);
  });

  it.each([
    [{ leaving: { ...move, seconds: 600 } }, 'time missed'],
    [{ joining: { ...move, takenCopies: 230 } }, 'copies missed'],
    [{ joining: { ...move, p99Us: 60_000 } }, 'latency missed'],
  ])('is bad with %j', (change, missed) => {
    expect(reached({ ...good, ...change })).toContain(missed);
  });
});
