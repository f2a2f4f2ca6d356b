import { expect, it } from 'vitest';
import { type LogMark, withMark } from './log-index.ts';

it('a day of marks is thinned to a few dozen, which lie closer the newer they are', () => {
  let marks: LogMark[] = [];
  for (let ms = 0; ms <= 86_400_000; ms += 10_000) {
    marks = withMark(marks, { until: new Date(ms).toISOString(), absent: 0, ends: {} });
  }
  const ages = marks.map(({ until }) => 86_400_000 - Date.parse(until));
  expect(ages.length).toBeLessThan(60);
  expect([ages[0], ages.at(-1)]).toEqual([86_400_000, 0]);
  const wide = ages.slice(1).filter((age, index) => (ages[index] ?? 0) - age > Math.max(10_000, age / 4));
  expect(wide).toEqual([]);
});
