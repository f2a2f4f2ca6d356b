import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { slowClockIn } from './slow-clock.ts';
import { findHierarchy, SlowServers } from './slow-servers.ts';

it.each([
  ['3:cpuset:/a\n2:cpu,cpuacct:/b\n0::/c\n', { version: 1, parent: '/cg/cpu/b' }],
  ['0::/app.slice/shell.scope\n', { version: 2, parent: '/cg/app.slice' }],
])('finds the CPU controller in %j', (membership, expected) => {
  expect(findHierarchy(membership, '/cg')).toEqual(expected);
});

describe.runIf(process.platform === 'linux')('a slow server (needs Linux)', { tags: 'thorough' }, () => {
  let parent: string;
  beforeEach(() => void (parent = mkdtempSync(join(tmpdir(), 'bench-test-'))));
  afterEach(() => {
    vi.unstubAllEnvs();
    rmSync(parent, { recursive: true });
  });

  it.each([
    [1, 'tasks', 'cpu.cfs_quota_us', '2000', '-1'],
    [2, 'cgroup.threads', 'cpu.max', '2000 12000', 'max 12000'],
  ] as const)('has two quotas while time is slow, in version %i', async (version, threads, file, quota, none) => {
    vi.stubEnv('SLOW_CLOCK_STATE', join(parent, 'state'));
    writeFileSync(join(parent, 'state'), '');
    const read = (...path: string[]) => readFileSync(join(parent, `kv-bench-${process.pid}`, ...path), 'utf8');
    const look = () => Promise.resolve([read('main', file), read('others', file), read('main', threads)]);
    const seen = await new SlowServers({ version, parent }, 6).during(() => [process.pid], look);
    expect(seen).toEqual([quota, quota, `${process.pid}`]);
    expect(await look()).toEqual([none, none, `${process.pid}`]);
  });

  it('has clocks that lag by the time that its slow periods have lost', () => {
    const env = slowClockIn(parent);
    const [wall, monotonic] = [Date.now(), process.hrtime.bigint()];
    // One shown second took six real ones.
    writeFileSync(env.SLOW_CLOCK_STATE, BigInt64Array.of(6n, 2n, 1_000_000_000n, 2_000_000_000n));
    const code = '`${Date.now()} ${process.hrtime.bigint()}`';
    const [shownWall, shown] = execFileSync(process.execPath, ['--print', code], { env, encoding: 'utf8' }).split(' ');
    expect(Number(shown) + 5e9).toSatisfy((real: number) => real > monotonic && real < process.hrtime.bigint());
    expect(Number(shownWall) + 5000).toSatisfy((real: number) => real > wall - 1000 && real < Date.now() + 1000);
  });
});
