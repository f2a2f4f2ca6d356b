import { expect, it } from 'vitest';
import { judgeJoin, printJoinReport } from './join-report.ts';

const streamed = { bytes: 1_000_000_000, seconds: 3, processorSeconds: 2 };
const join = {
  seconds: 9,
  moveSeconds: 6,
  giversSeconds: 2,
  receiverSeconds: 3,
  cleanupSeconds: 7,
  emptySeconds: 1,
  streamed,
};

it('a join is judged by the processor time of all nodes, less that of an empty join', () => {
  expect(judgeJoin(join)).toMatchObject([{ measured: 2, reached: 'aim' }]);
  expect(judgeJoin({ ...join, giversSeconds: 10.1 })).toMatchObject([{ reached: 'missed' }]);
});

it('a join of less than a gigabyte is not judged', () => {
  expect(judgeJoin({ ...join, streamed: { ...streamed, bytes: 999_000_000 } })).toEqual([]);
});

it('the rate of a join leaves out the start of the node', () => {
  const lines: string[] = [];
  printJoinReport({ values: 80_000, valueBytes: 10_000, join, targets: [] }, (line) => lines.push(line));
  expect(lines.join('\n')).toContain('received 10,000 values a second');
});
