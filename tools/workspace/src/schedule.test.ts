import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { listSoakFiles } from '../commands/run-task.mjs';
import { listProjects } from '../places.mjs';
import { planParts, runParts } from '../schedule.mjs';

const parts = planParts(listProjects());

it('gives each project at least one part, and each part a name of its own', () => {
  expect(new Set(parts.map(({ folder }) => folder))).toEqual(new Set(listProjects().map(({ folder }) => folder)));
  expect(new Set(parts.map(({ name }) => name)).size).toBe(parts.length);
});

it('runs a folder that is a part of its own in no other part', () => {
  expect(parts.filter(({ folder }) => folder === 'packages/lsm-storage')).toMatchObject([
    { name: 'lsm-storage', filter: ['--exclude=src/core/**'], isBackground: false },
    { name: 'lsm-storage-core', filter: ['src/core/'], isBackground: true },
  ]);
});

it('gives each selected file to one part, and leaves out the parts without files', () => {
  const files = ['src/core/a.test.ts', 'src/node/b.test.ts', 'src/core/c.test.ts'];
  expect(planParts(listProjects(), (folder) => (folder === 'packages/lsm-storage' ? files : []))).toMatchObject([
    { name: 'lsm-storage', filter: ['src/node/b.test.ts'], isBackground: false },
    { name: 'lsm-storage-core', filter: ['src/core/a.test.ts', 'src/core/c.test.ts'], isBackground: true },
  ]);
});

it('runs each part once: on two processors three with real clocks, beside two in the background', async () => {
  const running = { realClocks: 0, background: 0 };
  const most = { ...running };
  const run = async ({ name }: { name: string }): Promise<string> => {
    const kind = parts.find((part) => part.name === name)?.isBackground ? 'background' : 'realClocks';
    most[kind] = Math.max(most[kind], ++running[kind]);
    await turn();
    running[kind] -= 1;
    return name;
  };
  expect((await runParts(parts, run, { processors: 2, memoryBytes: 2 ** 35 })).sort()).toEqual(
    parts.map(({ name }) => name).sort(),
  );
  expect(most).toEqual({ realClocks: 3, background: 2 });
});

it.each([
  [1, 32, 1],
  [2, 32, 1],
  [8, 32, 7],
  [8, 16, 4],
  [8, 2, 1],
])(
  'with %d processors and %d GiB, gives %d workers to a part in the background, and one to each other part',
  async (processors, gibibytes, workers) => {
    const run = async ({ isBackground }: { isBackground: boolean }, given: number) =>
      `${isBackground ? 'background' : 'real clocks'} ${given}`;
    expect(new Set(await runParts(parts, run, { processors, memoryBytes: gibibytes * 2 ** 30 }))).toEqual(
      new Set([`background ${workers}`, 'real clocks 1']),
    );
  },
);

it('the soak finds the tests that CI leaves to it', () => {
  expect(listSoakFiles()).toContainEqual({ folder: 'test-e2e', file: 'src/redis/kill.test.ts' });
});
