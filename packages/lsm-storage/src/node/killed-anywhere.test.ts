/**
 * Kills processes at a random disk call: during opening, recovery, a log write, a flush, a compaction or a manifest commit. That
 * call writes only half of its bytes. Each process recovers the store that the previous one left, and may be killed during that
 * recovery. After each process the test checks a copy of the store, because opening and closing the store itself would repair it.
 */
// @module-tag thorough

import { cp, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../contract/index.ts';
import { inlineJobs } from '../core/index.ts';
import { soak } from '../testing/soak.ts';
import { contentsOf } from '../testing/store.ts';
import { openStorage } from './open-storage.ts';
import { runScript } from './testing/child-process.ts';
import { CHANGES, FaultyDisk, faultyEnvironment, whyNoFaultyDisk, writeEmptyPlan } from './testing/faulty-disk.ts';
import { contentsAfter, lastNumberIn } from './testing/seeded-writes.ts';
import { memoryDirectory } from './testing/temporary-directory.ts';

const SCRIPT = join(import.meta.dirname, 'testing/mortal-process.ts');
const KILLS = soak.times(3);
/** The number of writes of the first process, which is not killed. */
const WRITES = 60;
const NO_END = 1_000_000;
/** Writes that may be under way when a process dies. */
const IN_FLIGHT = 4;
const why = whyNoFaultyDisk();

describe.skipIf(why !== undefined)(`a process killed at any call${why ? ` (${why})` : ''}`, () => {
  it('leaves a prefix of its writes that includes every acknowledged write', { timeout: soak.timeout }, async () => {
    const seed = soak.drawn.seed ?? Math.floor(Math.random() * 2 ** 31);
    const random = seededRandom(seed);
    await using directory = await memoryDirectory();
    const root = join(directory.path, 'root');
    await mkdir(root);
    const [store, plan] = [join(root, 'store'), join(directory.path, 'plan')];
    writeEmptyPlan(plan);
    const environment = faultyEnvironment(directory.path, root, plan);
    const disk = new FaultyDisk(plan);
    const run = (first: number, last: number, where: string) => {
      return runScript(SCRIPT, [store, seed, first, last, where], { environment, timeout: 60_000 });
    };

    disk.arm({ calls: CHANGES, action: 'pass', from: 1, count: 0 });
    expect((await run(0, WRITES - 1, 'here')).code).toBe(0);
    const calls = disk.seen;
    let held = await expectPrefix(store, seed, WRITES - 1, WRITES - 1);
    for (let kill = 0; kill < KILLS; kill++) {
      const from = 1 + Math.floor(random() * calls);
      const label = `seed ${seed}, kill ${kill} at call ${from}`;
      disk.arm({ calls: CHANGES, action: 'kill', from, count: 1 });
      const { signal, lines } = await run(held + 1, NO_END, kill % 2 === 0 ? 'here' : 'threads');
      expect([signal, disk.struck], label).toEqual(['SIGKILL', 1]);
      const acknowledged = Number(lines.at(-1) ?? held);
      held = await expectPrefix(store, seed, acknowledged, acknowledged + IN_FLIGHT, label);
    }
    disk.close();
  });
});

/** Checks that the store holds exactly a prefix of the writes, and returns the number of the last one. */
async function expectPrefix(store: string, seed: number, least: number, most: number, label = ''): Promise<number> {
  const copy = `${store}.copy`;
  await cp(store, copy, { recursive: true });
  const engine = await openStorage(copy, { jobs: inlineJobs });
  const contents = contentsOf(engine);
  const last = lastNumberIn(contents);
  expect(last, label).toBeGreaterThanOrEqual(least);
  expect(last, label).toBeLessThanOrEqual(most);
  expect(contents, label).toEqual(contentsAfter(seed, last));
  expect((await engine.verify()).damage, label).toEqual([]);
  await engine.close();
  await rm(copy, { recursive: true });
  return last;
}
