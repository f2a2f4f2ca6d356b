/** The packed product on the newest Node LTS. All other tests run on the oldest Node that it supports. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { expect, it, vi } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { PackedPackages } from './packed-packages.ts';

/** A folder with `bin/node`, `bin/npm` and `include/node`. */
const installation = process.env['KV_NEWEST_NODE'] ?? '';
const how = installation
  ? ''
  : ' (needs the newest Node: micromamba create -p DIR -c conda-forge nodejs, then KV_NEWEST_NODE=DIR)';

/** Sets the key to its second argument, if there is one, and prints the value. The value is long enough to be compressed. */
const application = `
import { connect } from 'kv';

const kv = await connect(process.env.KV_URL);
const values = kv.keyspace('default');
if (process.argv[2]) await values.set('key', process.argv[2].repeat(1000));
console.log(process.versions.node, (await values.get('key')).length);
await kv.close();
`;

it.skipIf(!installation)(
  `kv starts, writes, backs up and restores on the newest Node${how}`,
  { tags: 'thorough', timeout: 900_000 },
  async () => {
    await using folder = await makeTemporaryFolder();
    const packed = await PackedPackages.pack(folder.path);
    const [port = 0] = await findFreePorts(3);
    const otherNode = {
      PATH: `${join(installation, 'bin')}${delimiter}${process.env['PATH']}`,
      // better-sqlite3 has a binary for each version of Node. It is compiled against the local headers; without optimisation, which is quicker.
      npm_config_build_from_source: 'better-sqlite3',
      npm_config_nodedir: installation,
      ...{ CFLAGS: '-O0', CXXFLAGS: '-O0' },
    };
    const cwd = await packed.install('project', [packed.tarballOf('kv')], otherNode);
    const env = { ...packed.environment, PATH: otherNode.PATH, KV_URL: `kv://127.0.0.1:${port}` };
    const kv = join(cwd, 'node_modules/.bin/kv');
    const run = async (program: string, ...args: string[]): Promise<string> => {
      const { stdout, stderr } = await promisify(execFile)(program, args, { cwd, env });
      // Node prints warnings there, for example about functions that it will remove.
      expect(stderr).toBe('');
      return stdout.trim();
    };
    await writeFile(join(cwd, 'application.js'), application);

    const cluster = spawn(kv, ['start', '--port', String(port)], { cwd, env });
    const ended = once(cluster, 'close');
    let printed = '';
    for (const stream of [cluster.stdout, cluster.stderr]) stream.on('data', (part) => (printed += String(part)));
    try {
      await vi.waitFor(() => expect(printed).toContain('cluster ready'), { timeout: 120_000, interval: 100 });
      const [version = '', length] = (await run('node', 'application.js', 'a')).split(' ');
      expect(Number.parseInt(version, 10)).toBeGreaterThan(Number.parseInt(process.versions.node, 10));
      expect(length).toBe('1000');
      expect(await run(kv, 'backup', '--to', 'backups')).toContain('of 3 members is in backups');
      expect(await run('node', 'application.js', 'bb')).toBe(`${version} 2000`);
      expect(await run(kv, 'restore', '--from', 'backups', '--keyspace', 'default')).toContain('is restored: 1 values');
      expect(await run('node', 'application.js')).toBe(`${version} 1000`);
    } finally {
      cluster.kill('SIGTERM');
      await ended;
    }
    expect(printed).not.toContain('Warning');
    expect(cluster.exitCode).toBe(0);
  },
);
