import { expect, it } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { runCutOffMachine } from './cut-off-machine.ts';

// In CI, hand-back.test.ts of cluster-node, lifecycle.test.ts of the node and export-unmerged.test.ts of the command take these steps.
it.runIf(process.platform === 'linux')(
  'a machine that is cut off, removed and back loses no acknowledged write (needs Linux)',
  { tags: 'soak', timeout: 600_000 },
  async () => {
    await using folder = await makeTemporaryFolder();
    expect(await runCutOffMachine(folder.path, () => undefined)).toEqual({
      acknowledged: { one: 20, quorum: 0 },
      lost: 0,
      misplaced: 0,
      checks: [1, 0],
    });
  },
);
