import { expect, it } from 'vitest';
import { sizeRow } from '../cli/print-sizes.ts';
import { measureSize } from './measure-size.ts';

it('an idle cluster costs little, and notices a death', { tags: 'thorough', timeout: 60_000 }, async () => {
  const figures = await measureSize(5);
  expect(figures.messages).toBeLessThan(40);
  expect(figures.bytes).toBeLessThan(10_000);
  expect(figures.topologyBytes).toBeLessThan(2000);
  expect(figures.agreedMs).toBeLessThan(1000);
  expect(figures.noticedMs).toBeLessThan(15_000);
  expect(sizeRow(figures)).toMatch(/^\| 5 \| \d\.\d kB \| \d+ \| \d\.\d kB \| \d+ ms \| \d+\.\d s \|$/);
});
