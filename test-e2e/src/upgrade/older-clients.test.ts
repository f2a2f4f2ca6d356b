/** The clients and backup commands of the releases before the last one work with today's nodes. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { kvScript } from '../bundled-command.ts';
import { kinds, type LoadClient, MixedLoad } from '../load/mixed-load.ts';
import { startCluster } from '../running-cluster.ts';
import { isSoak } from '../soak.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { expectNewCallsWork } from './new-calls.ts';
import { isBefore, unpackRelease } from './release.ts';

const versions = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0'];

it('serves the clients of 0.1.0 to 0.8.0, and restores what their commands back up', { timeout: 300_000 }, async () => {
  await using folder = await makeTemporaryFolder();
  await using running = await startCluster();
  const env = { ...process.env, KV_URL: running.connection };
  const run = (...args: string[]): Promise<unknown> => promisify(execFile)(process.execPath, args, { env });
  const commands: string[] = [];
  const clients: LoadClient[] = [];
  try {
    for (const name of versions) {
      await mkdir(join(folder.path, name));
      const { connect, command } = await unpackRelease(name, join(folder.path, name));
      clients.push({ name, client: await connect(`${running.connection}?timeout=60000ms`) });
      // The upgrade test restores a backup of 0.9.0, whose format 0.7.0 and 0.8.0 share.
      if (name !== '0.1.0' && (isSoak || isBefore(name, '0.7.0'))) commands.push(command);
    }
    await using load = new MixedLoad(clients);
    await load.start();
    await expect.poll(() => load.done, { timeout: 120_000 }).toBeGreaterThan(isSoak ? 600 : 350);
    await load.stop();
    for (const { name, client } of clients) if (!isBefore(name, '0.3.0')) await expectNewCallsWork(client);
    await load.readBack();
    for (const command of commands) {
      const target = `${command}.backups`;
      await run(command, 'backup', '--to', target);
      await run(kvScript, 'restore', '--from', target, ...kinds.flatMap((name) => ['--keyspace', name]));
      await load.readBack();
    }
    expect(load.complaints).toEqual([]);
  } finally {
    await Promise.all(clients.map(({ client }) => client.close()));
  }
});
