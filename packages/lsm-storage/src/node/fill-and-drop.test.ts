// @module-tag soak

import { totalmem } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { soak } from '../testing/soak.ts';
import { runScript } from './testing/child-process.ts';
import type { FillAndDrop } from './testing/fill-and-drop-process.ts';
import { whyNoSmallDisk, withSmallDisk } from './testing/small-disk.ts';
import { temporaryDirectory } from './testing/temporary-directory.ts';

const SCRIPT = join(import.meta.dirname, 'testing/fill-and-drop-process.ts');
const MIB = 1024 * 1024;
/** The heaps of the main thread and of three worker threads, which the budget does not include. */
const RUNTIME_BYTES = 160 * MIB;

async function expectRecovery(diskBytes: number, memoryBudget: number, valueSizes: number[]): Promise<FillAndDrop> {
  await using directory = await temporaryDirectory();
  const options = { through: withSmallDisk(directory.path, diskBytes), timeout: soak.timeout };
  const { code, lines } = await runScript(SCRIPT, [directory.path, memoryBudget, ...valueSizes], options);
  expect(code).toBe(0);
  const [line = ''] = lines;
  const result = JSON.parse(line) as FillAndDrop;
  expect(result.freedBytes, line).toBeGreaterThan(0.8 * (result.fullBytes / 10));
  expect(result.laterKeys, line).toBeGreaterThanOrEqual(result.keys / 50);
  expect(result.memoryBytes, line).toBeLessThan(memoryBudget + RUNTIME_BYTES);
  return result;
}

const title = `a store that fills its disk and drops a tenth${whyNoSmallDisk ? ` (${whyNoSmallDisk})` : ''}`;

describe.skipIf(whyNoSmallDisk !== undefined)(title, { timeout: soak.timeout }, () => {
  it('frees the space and accepts writes again, with small and large values', async () => {
    await expectRecovery(150e6, 16 * MIB, [500, 500, 500, 10_000]);
  });

  // The disk is a tmpfs, so its 10 GB must fit into memory.
  it.skipIf(totalmem() < 15e9)('frees the space with 20 million keys and 10 GB (needs 16 GB of memory)', async () => {
    const { keys, fullBytes } = await expectRecovery(11e9, 1024 * MIB, [490]);
    expect(keys).toBeGreaterThan(20e6);
    expect(fullBytes).toBeGreaterThan(10e9);
  });
});
