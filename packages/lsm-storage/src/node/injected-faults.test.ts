/**
 * Runs a real process whose disk calls fail with EIO, ENOSPC or a short write, at calls that a seed chooses. The faults are
 * injected into the C library's calls, so they hit SQLite and the job threads too.
 *
 * Our own library (`testdata/faulty-disk.c`) injects them, and the test compiles it. libfiu cannot cut a write in half, kill at the
 * n-th call, limit faults to one directory, or count the injected faults. Without that count, the test would pass even if no fault
 * occurred.
 */
// @module-tag thorough

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { soak } from '../testing/soak.ts';
import { runScript } from './testing/child-process.ts';
import { FAULTS, type FaultReport } from './testing/faults.ts';
import { faultyEnvironment, whyNoFaultyDisk, writeEmptyPlan, type DiskCall } from './testing/faulty-disk.ts';
import { memoryDirectory } from './testing/temporary-directory.ts';

const SCRIPT = join(import.meta.dirname, 'testing/faulty-process.ts');
const ROUNDS = soak.times(FAULTS.length);
/** Each of these calls must get at least one fault. Other calls get one only if they happen to occur. */
const CERTAIN: readonly DiskCall[] = [
  'open64',
  'pwrite64',
  'pwritev64',
  'fdatasync',
  'fsync',
  'rename',
  'unlink',
  'pread64',
];
const why = whyNoFaultyDisk();

describe.skipIf(why !== undefined)(`a store on a disk that fails${why ? ` (${why})` : ''}`, () => {
  it('keeps acknowledged writes, reports each failure, and recovers', { timeout: soak.timeout }, async () => {
    const seed = soak.drawn.seed ?? Math.floor(Math.random() * 2 ** 31);
    await using directory = await memoryDirectory();
    const [root, plan] = [join(directory.path, 'root'), join(directory.path, 'plan')];
    await mkdir(root);
    writeEmptyPlan(plan);
    const environment = faultyEnvironment(directory.path, root, plan);
    const outcome = await runScript(SCRIPT, [root, seed, ROUNDS], { environment, timeout: soak.timeout });
    expect([outcome.code, outcome.lines.length], `seed ${seed}`).toEqual([0, ROUNDS]);

    const reports = outcome.lines.map((line) => JSON.parse(line) as FaultReport);
    const struck = reports.filter((report) => report.struck.length > 0);
    const calls = new Set(struck.flatMap((report) => report.struck));
    expect(struck.length).toBeGreaterThan(ROUNDS / 2);
    for (const call of CERTAIN) expect(calls).toContain(call);
    expect(new Set(struck.map((report) => report.outcome)).size).toBe(5);
    for (const { fault, outcome: became } of struck) {
      if (fault === 'a sync of the log fails') expect(became).toBe('poisoned');
      if (/short/.test(fault)) expect(became).toBe('unharmed');
      if (/quota/.test(fault)) expect(became).toBe('refused');
    }
  });
});
