import { statfsSync, type StatsFs } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import { diskSpaceOf } from './disk-space.ts';

const spaceWith = (stats: Partial<StatsFs> & { readonly frsize?: number }) =>
  diskSpaceOf(tmpdir(), { blocks: 10, bavail: 3, ...stats } as StatsFs);

it('diskSpaceOf counts blocks in units of frsize if Node.js reports it', () => {
  expect(spaceWith({ bsize: 1_048_576, frsize: 512 })).toEqual({ free: 1536, total: 5120 });
});

it.runIf(process.platform === 'linux')('diskSpaceOf runs `stat` if bsize may be a transfer size', () => {
  const { bsize } = statfsSync(tmpdir());
  expect(spaceWith({ bsize: 256 * bsize })).toEqual({ free: 3 * bsize, total: 10 * bsize });
});
