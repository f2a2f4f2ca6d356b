// @module-tag thorough
import { expect, it } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { runCutOffMachine } from './cut-off-machine.ts';

it.runIf(process.platform === 'linux')(
  'a machine that is cut off, removed and back loses no acknowledged write (needs Linux)',
  { timeout: 600_000 },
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
