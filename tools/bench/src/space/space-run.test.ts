import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import { withFolder } from '../measurement/directory.ts';
import { runSpace } from './space-run.ts';

it('counts the bytes of a real store', { tags: 'soak' }, async () => {
  const request = { documents: 4000, memoryBudgetMib: 2, idleSeconds: 0 };
  const space = await withFolder(tmpdir(), (folder) => runSpace(request, folder, new AbortController().signal));
  expect(space.writtenForLoaded).toBeGreaterThan(2);
  expect(space.writtenForOverwritten).toBeGreaterThan(2);
  expect(space.meanFiles).toBeGreaterThan(1);
  expect(space.maxFiles).toBeGreaterThan(space.meanFiles);
  expect(Math.abs(space.reportedGarbage - space.garbage)).toBeLessThan(0.1);
});
