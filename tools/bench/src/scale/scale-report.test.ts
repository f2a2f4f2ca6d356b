import { expect, it } from 'vitest';
import { describeScale } from './scale-report.ts';

it('divides the CPU times of each round, and judges the median', () => {
  const round = (one: number, separate: number) => ({
    one: { cpuUs: one, writeCalls: 1.4 },
    separate: { cpuUs: separate, writeCalls: 0.9 },
  });
  const rows = [{ nodes: 6, rounds: [round(500, 350), round(1000, 850), round(400, 360)] }];
  const request = { valuesPerNode: 100, rounds: 3, turns: 1, turnSeconds: 1, warmUpCallsPerNode: 0 };
  const text = describeScale({ ...request, rows, quick: false }).join('\n');
  expect(text).toMatch(/6 +1\.7 +0\.85 \(0\.70 to 0\.90\) +500 µs \/ 360 µs +1\.4 \/ 0\.9/);
  expect(text).toMatch(/6 nodes +share of linear scaling +0\.850? +≥ 0\.8 +0\.9 +must/);
});
