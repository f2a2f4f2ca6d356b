import { type StatsFs, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, vi } from 'vitest';
import { diskSpaceOf } from './disk-space.ts';

vi.mock('node:fs', { spy: true });

function reportOnce(stats: Partial<StatsFs> & { readonly frsize?: number }): void {
  vi.mocked(statfsSync).mockReturnValueOnce({ blocks: 10, bavail: 3, ...stats } as StatsFs);
}

it('counts in units of frsize where Node.js tells it', () => {
  reportOnce({ bsize: 1_048_576, frsize: 512 });
  expect(diskSpaceOf(tmpdir())).toEqual({ free: 1536, total: 5120 });
});

it.runIf(process.platform === 'linux')('asks the system for the unit if bsize may be a transfer size', () => {
  const { bsize } = statfsSync(tmpdir());
  reportOnce({ bsize: 256 * bsize });
  expect(diskSpaceOf(tmpdir())).toEqual({ free: 3 * bsize, total: 10 * bsize });
});
