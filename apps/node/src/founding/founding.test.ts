/** Founding with the folders that `kv join` writes, over real sockets. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { askNode } from '../ask-node.ts';
import { type RunningNode, startNode } from '../compose.ts';
import { type Config, readConfig } from '../config.ts';
import { run as runInit } from '../setup/init.ts';
import { run as runInvite } from '../setup/invite.ts';
import { run as runJoin } from '../setup/join.ts';
import { credentialsOf, findWay } from '../setup/way.ts';
import { freePorts } from '../testing/test-cluster.ts';

const folder = mkdtempSync(join(tmpdir(), 'kv-founding-'));
const made = join(folder, 'kv-cluster');
const running: RunningNode[] = [];
const stopAll = (): Promise<unknown> => Promise.all(running.splice(0).map((node) => node.close()));
afterAll(async () => {
  await stopAll();
  rmSync(folder, { recursive: true });
});

/** Joins and starts, as a service does at every start. */
async function start(name: string): Promise<RunningNode> {
  await runJoin([join(made, `${name}.invitation`), '--only-write', '--data', join(folder, name)], 'kv');
  const args = ['--config', join(folder, name, 'node.yaml'), '--log-level', 'silent', '--memory-budget', '16'];
  const ignore = (): void => undefined;
  const node = await startNode(readConfig(args, {}) as Config, { listening: ignore, ready: ignore, fatal: ignore });
  running.push(node);
  return node;
}

const foundingOf = ({ member }: RunningNode): string => member.status().founding;

it('a cluster that lost its folders is not the old cluster', async () => {
  const [first = '', second = '', third = ''] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  await runInit([first, second, '--out', made], 'kv');
  const ask = (path: string) => askNode(first, { method: 'GET', path, ...credentialsOf(findWay(made)) });
  const missing = { status: 503, body: { detail: expect.stringContaining('waits for node-2') as string } };
  const expectWaiting = () => vi.waitFor(async () => expect(await ask('/readyz')).toMatchObject(missing), 10_000);

  const waiting = start('node-1');
  await expectWaiting();
  expect(await ask('/v1/cluster/status')).toMatchObject(missing);
  const [old, same] = (await Promise.all([waiting, start('node-2')])).map(foundingOf);
  expect(same).toBe(old);
  await stopAll();

  rmSync(join(folder, 'node-1'), { recursive: true });
  const refused = expect(start('node-1')).rejects.toThrow('kv invite --replace node-1');
  await expectWaiting();
  const survivor = await start('node-2');
  expect(foundingOf(survivor)).toBe(old);
  await refused;
  const oldHello = survivor.member.hello('node');
  await stopAll();

  rmSync(join(folder, 'node-2'), { recursive: true });
  const [a, b] = await Promise.all([start('node-1'), start('node-2')]);
  expect(foundingOf(a)).not.toBe(old);
  expect(foundingOf(b)).toBe(foundingOf(a));
  expect(a.member.status().clusterId).toBe(oldHello.clusterId);
  expect(() => a.member.checkHello(oldHello)).toThrow('the cluster was founded twice');
  // Release 0.2.0 names no founding.
  expect(() => a.member.checkHello({ ...oldHello, authentication: new Uint8Array(0) })).not.toThrow();

  await runInvite(['--new', `node-3=${third}`, '--ca', made], 'kv');
  expect(foundingOf(await start('node-3'))).toBe(foundingOf(a));
}, 60_000);
