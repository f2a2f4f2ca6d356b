import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { inventCluster, writeCluster } from '@kv/member-host';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { openKv } from './index.ts';

let parent: string;
let data: string;

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'kv-embedded-'));
  data = join(parent, 'app', 'data');
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(parent, { recursive: true });
});

/** Runs a program that has the store open as `kv`. */
function startProgram(code: string) {
  const entry = JSON.stringify(new URL('./index.ts', import.meta.url).href);
  const file = join(parent, 'program.mjs');
  writeFileSync(file, `import { openKv } from ${entry}; const kv = await openKv(${JSON.stringify({ data })}); ${code}`);
  const child = spawn(process.execPath, ['--conditions=@kv/source', '--import', 'tsx', file], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child;
}

function refusal(code: string, text: string): object {
  return { name: 'EmbeddedError', code, message: expect.stringContaining(text) as string };
}

it('keeps keyspaces and values from one opening to the next, also under fake timers', async () => {
  vi.useFakeTimers();
  for (const expected of [1, 2]) {
    await using kv = await openKv({ data });
    await kv.keyspaces.ensure('counters', { mode: 'strong' });
    await kv.keyspace('counters').increment('openings', 1);
    await kv.node(1).stop();
    await kv.node(1).start();
    expect(await kv.keyspace('counters').get('openings')).toBe(expected);
  }
});

it('refuses a second process, and has every acknowledged write after kill -9', async () => {
  const child = startProgram(
    `for (let n = 0; ; n++) { await kv.keyspace('default').set('key:' + n, n); console.log(n); }`,
  );
  const acknowledged: number[] = [];
  const lines = createInterface(child.stdout).on('line', (line) => acknowledged.push(Number(line)));
  await vi.waitFor(() => expect(acknowledged.length).toBeGreaterThan(50), 100_000);
  await expect(openKv({ data })).rejects.toMatchObject(refusal('DATA_IN_USE', `process ${child.pid}`));
  child.kill('SIGKILL');
  await Promise.all([once(child, 'exit'), once(lines, 'close')]);

  await using kv = await openKv({ data });
  const keyspace = kv.keyspace('default');
  expect(await Promise.all(acknowledged.map((n) => keyspace.get(`key:${n}`)))).toEqual(acknowledged);
});

it('lets a program end that does not close it', async () => {
  const child = startProgram(`await kv.keyspace('default').set('key', 'value');`);
  expect(await once(child, 'exit')).toEqual([0, null]);
  await using kv = await openKv({ data });
  expect(await kv.keyspace('default').get('key')).toBe('value');
});

it('lets one of several first openers in, and holds the folder while its node is stopped', async () => {
  const results = await Promise.allSettled([openKv({ data }), openKv({ data }), openKv({ data })]);
  const [kv, ...others] = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  expect(others).toEqual([]);
  await kv!.node(1).stop();
  await expect(openKv({ data })).rejects.toMatchObject(refusal('DATA_IN_USE', 'this process'));
  await kv!.close();
});

it('refuses the folder of a cluster', async () => {
  mkdirSync(data, { recursive: true });
  writeCluster(data, inventCluster(3));
  await expect(openKv({ data })).rejects.toMatchObject(refusal('DATA_OF_CLUSTER', 'a cluster of 3 nodes'));
});

it('refuses a folder with other files, and writes nothing into it', async () => {
  const file = join(parent, 'notes.txt');
  writeFileSync(file, '');
  await expect(openKv({ data: parent })).rejects.toMatchObject(refusal('DATA_FOREIGN', 'holds notes.txt'));
  await expect(openKv({ data: file })).rejects.toMatchObject(refusal('DATA_UNWRITABLE', file));
  expect(readdirSync(parent)).toEqual(['notes.txt']);
});

it.each(['node-1', 'cluster.json'])('does not start empty if %s is lost, and frees the folder', async (name) => {
  await (await openKv({ data })).close();
  rmSync(join(data, name), { recursive: true });
  await expect(openKv({ data })).rejects.toMatchObject(refusal('DATA_DAMAGED', data));
  await expect(openKv({ data })).rejects.toMatchObject({ code: 'DATA_DAMAGED' });
});
