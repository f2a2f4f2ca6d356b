import { expect, it } from 'vitest';
import { type Figures, regressionsIn, type Trade } from './judge.ts';

const usual: Figures = { calls: 100, failed: 0, unknown: 0, bytes: 1000, p99Ms: 100 };

function judge(present: Partial<Figures>, second: Partial<Figures> = {}, trades: readonly Trade[] = []): string[] {
  const released = { '1.0.0': usual, '2.0.0': { ...usual, ...second } };
  return regressionsIn({ situation: 'stall', released, present: { ...usual, ...present } }, trades);
}

it('the rule allows a margin in each figure', () => {
  expect(judge({ failed: 3, unknown: 3, bytes: 1250, p99Ms: 145 })).toEqual([]);
});

it('the rule names each figure that is over its limit', () => {
  expect(judge({ failed: 4, unknown: 4, bytes: 1251, p99Ms: 146 })).toEqual([
    'stall: failed is 4; 1.0.0 has 0, which allows 3',
    'stall: unknown is 4; 1.0.0 has 0, which allows 3',
    'stall: bytes is 1,251; 1.0.0 has 1,000, which allows 1,250',
    'stall: p99Ms is 146; 1.0.0 has 100, which allows 145',
  ]);
});

it('the best release in a figure sets its limit', () => {
  expect(judge({}, { bytes: 400, p99Ms: 900 })).toEqual(['stall: bytes is 1,000; 2.0.0 has 400, which allows 500']);
});

it('a release that fails more calls sets no limit', () => {
  expect(judge({}, { failed: 4, bytes: 400, p99Ms: 1 })).toEqual([]);
});

it('a trade replaces the limit of one figure in one situation', () => {
  const trade: Trade = { situation: 'stall', measure: 'bytes', atMost: 2000, reason: 'Hedges shorten the wait.' };
  expect(judge({ bytes: 2000 }, {}, [trade])).toEqual([]);
  expect(judge({ bytes: 2001 }, {}, [trade])).toEqual(['stall: bytes is 2,001; its trade allows 2,000']);
  expect(judge({ p99Ms: 2000 }, {}, [trade])).toHaveLength(1);
  expect(judge({ bytes: 2000 }, {}, [{ ...trade, situation: 'outage' }])).toHaveLength(1);
});
