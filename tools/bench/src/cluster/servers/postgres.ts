import { execFile, execFileSync } from 'node:child_process';
import { chownSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { Client } from 'pg';
import { startForeign } from './foreign.ts';
import type { Account } from './programs.ts';
import type { ServerOptions, Servers } from './servers.ts';

const settings = {
  listen_addresses: '127.0.0.1',
  unix_socket_directories: '',
  // A commit waits until the primary and the faster standby have synced it, as a put of ours waits for two of three nodes.
  synchronous_commit: 'on',
  synchronous_standby_names: 'ANY 1 (*)',
  // The slower standby must find the log that it has not copied yet.
  wal_keep_size: '2GB',
  // The manual advises this for heavy writes, because each checkpoint makes the log take whole pages again.
  max_wal_size: '4GB',
  wal_compression: 'lz4',
  default_toast_compression: 'lz4',
  random_page_cost: '1.1',
  // `increment-hot` has fifty clients, and each of them has a pool.
  max_connections: '200',
};

/** Starts a primary, the first of the addresses, and two standbys. Each has as many shared buffers as one of our nodes has memory. */
export async function startPostgres(options: ServerOptions): Promise<Servers> {
  const { folder, memoryBudgetMib, signal } = options;
  const account = unprivilegedAccount();
  if (account !== undefined) chownSync(folder, account.uid, account.gid);
  const run = (program: string, ...argv: string[]) =>
    promisify(execFile)(program, argv, { cwd: folder, signal, ...account });
  const ports = await findFreePorts(3);
  const [primary = 0, ...standbys] = ports;
  const dataOf = (port: number): string => join(folder, String(port));
  // With the locale C, keys sort by their bytes, as ours do.
  await run(
    'initdb',
    '--username=postgres',
    '--auth=trust',
    '--encoding=UTF8',
    '--locale=C',
    '--no-sync',
    dataOf(primary),
  );
  for (const port of standbys) {
    await run('cp', '-a', dataOf(primary), dataOf(port));
    await run('touch', join(dataOf(port), 'standby.signal'));
  }
  const own = {
    shared_buffers: `${memoryBudgetMib}MB`,
    primary_conninfo: `host=127.0.0.1 port=${primary} user=postgres`,
  };
  const argv = Object.entries({ ...settings, ...own }).map(([name, value]) => `--${name}=${value}`);
  const nodes = ports.map((port) => ({
    address: `127.0.0.1:${port}`,
    argv: ['-D', dataOf(port), `--port=${port}`, ...argv],
  }));
  // After SIGKILL, the server's other processes and its shared memory would stay.
  return await startForeign('postgres', nodes, () => hasStandbys(primary), {
    ...options,
    account,
    endSignal: 'SIGQUIT',
  });
}

/** PostgreSQL refuses to run as root. */
function unprivilegedAccount(): Account | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
  return { uid: idOf('-u'), gid: idOf('-g') };
}

async function hasStandbys(port: number): Promise<boolean> {
  const client = new Client({ host: '127.0.0.1', port, user: 'postgres' });
  try {
    await client.connect();
    const following = "SELECT FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'";
    return (await client.query(following)).rowCount === 2;
  } catch {
    return false;
  } finally {
    await client.end();
  }
}
