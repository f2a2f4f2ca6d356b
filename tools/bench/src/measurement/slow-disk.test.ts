import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { countReads, createSlowDisk, delayReads, type SlowDisk } from './slow-disk.ts';

describe.runIf(process.platform === 'linux')('a slow disk', () => {
  let folder: string;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'bench-test-'));
    mkdirSync(join(folder, 'data'));
    for (const name of ['data/inside', 'data-outside']) writeFileSync(join(folder, name), Buffer.alloc(1000));
  });

  afterAll(() => rmSync(folder, { recursive: true }));

  function runOn({ environment }: SlowDisk, code: string): string {
    const options = { cwd: folder, env: { ...process.env, ...environment }, encoding: 'utf8' } as const;
    return execFileSync(process.execPath, ['--print', `const bytes = Buffer.alloc(100); ${code}`], options);
  }

  it('counts every kind of read below its folder, and no other', () => {
    const [disk, other] = [createSlowDisk(join(folder, 'data')), createSlowDisk(join(folder, 'data'), 'other')];
    runOn(
      disk,
      `for (const file of [fs.openSync('data/inside'), fs.openSync('data-outside')]) {
        fs.readSync(file, bytes);
        fs.readSync(file, bytes, 0, 100, 950);
        fs.readvSync(file, [bytes, bytes]);
        fs.readvSync(file, [bytes, bytes], 0);
        fs.read(file, bytes, 0, 100, 0, () => {});
      }`,
    );
    expect(countReads(disk)).toEqual({ reads: 5, bytes: 100 + 50 + 200 + 200 + 100 });
    expect(countReads(other)).toEqual({ reads: 0, bytes: 0 });
  });

  it('delays a read, and keeps its counts when the delay changes', () => {
    const disk = createSlowDisk(join(folder, 'data'), 'delayed');
    delayReads(disk, 50);
    const tookMs = runOn(
      disk,
      `const started = performance.now(); fs.readSync(fs.openSync('data/inside'), bytes); String(performance.now() - started)`,
    );
    delayReads(disk, 0);
    expect(Number(tookMs)).toBeGreaterThanOrEqual(50);
    expect(countReads(disk).reads).toBe(1);
  });
});
