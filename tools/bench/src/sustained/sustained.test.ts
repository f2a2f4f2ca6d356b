import { expect, it } from 'vitest';
import { plotWindows } from './plot-windows.ts';
import { judgeSustained } from './sustained-report.ts';
import type { Sustained } from './sustained-run.ts';

function system(p99s: readonly number[], failed = 0): Sustained {
  const rest = { p50Us: 500, puts: 10, writtenBytes: 60_000, diskBytes: 3e6, memoryBytes: 2 ** 28 };
  const windows = p99s.map((p99Us, index) => ({ ...rest, p99Us, seconds: 10 * (index + 1) }));
  return { engine: 'ours', loadWrittenBytes: 4e6, bestPerSecond: 2000, failed, windows };
}

it('compares the worst window with the median one, unless operations failed', () => {
  expect(judgeSustained([system([1000, 4000, 2000])])).toMatchObject([{ measured: 2, reached: 'must' }]);
  expect(judgeSustained([system([1000, 4000, 2000], 1)])).toEqual([]);
});

it('draws a point for each window, scaled to the highest one', () => {
  const svg = plotWindows({ documents: 1000, compressedBytes: 2000, systems: [system([1000, 4000])] });
  expect(svg).toContain('<polyline class="ours" points="380,329 690,254"/>');
  expect(svg).not.toContain('NaN');
});
