import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { CpuGroups, findHierarchy } from './cpu-groups.ts';

it.each([
  ['3:cpuset:/a\n2:cpu,cpuacct:/b\n0::/c\n', { version: 1, own: '/cg/cpu/b', parent: '/cg/cpu/b' }],
  ['0::/app.slice/shell.scope\n', { version: 2, own: '/cg/app.slice/shell.scope', parent: '/cg/app.slice' }],
  ['3:cpuset:/a\n2:cpuacct:/b\n', undefined],
])('finds the CPU controller in %j', (membership, expected) => {
  expect(findHierarchy(membership, '/cg')).toEqual(expected);
});

it.each([
  [1, 'cpu.cfs_quota_us', '2500', '-1'],
  [2, 'cpu.max', '2500 10000', 'max 10000'],
] as const)('sets and lifts a quota in version %i', (version, file, limited, unlimited) => {
  const parent = mkdtempSync(join(tmpdir(), 'bench-test-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const read = (name: string) => readFileSync(join(parent, `kv-bench-${process.pid}-node-1`, name), 'utf8');
  const groups = CpuGroups.open({ version, own: parent, parent });
  groups?.place('node-1', 123, 0.25);
  expect([read(file), read('cgroup.procs')]).toEqual([limited, '123']);
  groups?.place('node-1', 123, Infinity);
  expect(read(file)).toBe(unlimited);
});

it('has no groups where it cannot make one', () => {
  expect(CpuGroups.open({ version: 2, own: '/nowhere/own', parent: '/nowhere' })).toBeUndefined();
});
