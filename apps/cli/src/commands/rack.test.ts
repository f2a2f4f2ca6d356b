// @module-tag thorough
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import { useFolder, useSource } from '../testing/backup-setup.ts';
import { init } from '../testing/commands.ts';
import { shell } from '../testing/shell.ts';

useSource({ nodes: 3 });
const root = useFolder();
const errorOf = async (line: string) => (JSON.parse((await shell(`${line} --json`)).err) as { error: object }).error;

it('kv rack names and renames the racks of running nodes, and refuses to move replicas', async () => {
  for (const node of [1, 2, 3]) expect((await shell(`rack r${node} node-${node}`)).code).toBe(0);
  await shell('keyspace create pairs --replicas 2');
  for (const _ of [1, 2])
    expect((await shell('rack zürich-1 node-1')).out).toBe('the rack zürich-1 has the nodes node-1\n');
  expect(await errorOf('rack r2 node-3')).toMatchObject({
    code: 'NOT_SUPPORTED',
    message: expect.stringContaining('kv invite --new HOST@r2, and then run kv leave node-3') as string,
  });
  expect(await errorOf('rack r2 node-9')).toMatchObject({ code: 'UNKNOWN_MEMBER' });
  expect(await errorOf('rack a/b node-1')).toMatchObject({ code: 'INVALID_PARAMETER' });
  for (const line of ['rack .. node-1', 'rack r1']) expect(await errorOf(line)).toMatchObject({ code: 'USAGE' });
  expect((await shell('status')).out).toMatch(/node-1 .* zürich-1.*\nnode-2 .* r2.*\nnode-3 .* r3/);
  expect((await shell('plan')).out).toContain('no replicas move');
});

it('the directory of kv init gives the new rack to all listed nodes of a server, and keeps its layout', async () => {
  const racksAfter = async (name: string, words: string, names: string[], left = ''): Promise<unknown[]> => {
    await init([...words.split(' '), '--out', join(root, name)]);
    const folder = ClusterFolder.open(join(root, name));
    const present = folder.members.filter((each) => each.name !== left);
    folder.nameRack('z', names, present);
    const { members, isLaidOut } = ClusterFolder.open(folder.path);
    return [members.map(({ rack = '-' }) => rack).join(' '), isLaidOut];
  };
  const laidOut = await racksAfter('large', 'a.test b.test c.test --per-machine 2', ['a-2'], 'a-1');
  expect(laidOut).toEqual(['z z b b c c', true]);
  expect(await racksAfter('small', 'a.test:1 a.test:2 a.test:3', ['node-1', 'node-2'])).toEqual(['- - -', false]);
});
