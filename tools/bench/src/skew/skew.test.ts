import { expect, it } from 'vitest';
import { runSkew } from './skew-run.ts';
import { makeSkewTable, type SkewReport } from './skew-suite.ts';

it('makeSkewTable divides by the uniform load of the smallest cluster, and says that it is simulated', () => {
  const rows = [
    { nodes: 3, call: 'get', perSecond: [100, 150, 200] },
    { nodes: 3, call: 'put', perSecond: [10, 10, 10] },
    { nodes: 12, call: 'get', perSecond: [400, 300, 200] },
    { nodes: 12, call: 'put', perSecond: [40, 30, 10] },
  ];
  const table = makeSkewTable({ rows, versions: { ours: '1.0.0' }, startedAt: '2027-01-05' } as unknown as SkewReport);
  expect(table).toMatch(/get +\| +12 \| +4\.0 \| +3\.0 \| +2\.0 /);
  expect(table).toMatch(/put +\| +12 \| +4\.0 \| +3\.0 \| +1\.0 /);
  expect(table).toContain('Simulated');
});

it('runSkew finds that six nodes serve more puts of many keys than of one', { tags: 'thorough' }, async () => {
  const [, puts] = await runSkew(6, 0.1, { say: () => undefined, signal: new AbortController().signal });
  const [uniform, , oneKey] = puts!.perSecond;
  expect(oneKey).toBeGreaterThan(0);
  expect(uniform).toBeGreaterThan(oneKey!);
});
