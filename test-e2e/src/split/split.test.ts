/** A folder that `openKv` of release 0.3.0 wrote grows to five nodes and splits twice, under load and kills. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect, type KvClient } from '@kv/client-sdk';
import { askNode, LocalCluster, type LocalNode } from '@kv/local-cluster';
import { parseVersion } from '@kv/quorum';
import { expect, it } from 'vitest';
import { followBackup } from '../backup-follower.ts';
import { kvScript, workspace } from '../bundled-command.ts';
import { kinds, MixedLoad } from '../load/mixed-load.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { lastRelease, unpackRelease } from '../upgrade/release.ts';

const sample = join(workspace, 'test-e2e/testdata/embedded/0.3.0');
/** Both keyspaces of the sample have these entries, and 20 deleted keys. */
const stored = Array.from({ length: 200 }, (_, number) => `key-${number}=${number}`).sort();
/** `plain` is not sloppy, so its reads find every acknowledged write. */
const storedIn = ['plain', 'strong'];
const patiently = { timeout: 240_000, interval: 100 };

interface Plan {
  readonly state: string;
  readonly partitions: number;
  readonly copies: { readonly moved: number };
  readonly members: readonly { readonly shareAfter: number }[];
}

it('a folder of openKv grows to five nodes and splits twice, and its backup restores', {
  tags: 'soak',
  timeout: 600_000,
}, async () => {
  await using folder = await makeTemporaryFolder();
  const [data, backups] = [join(folder.path, 'data'), join(folder.path, 'backups')];
  await cp(sample, data, { recursive: true });
  await using cluster = await LocalCluster.start({ data, port: 'free' });
  await cluster.waitReady();
  while (cluster.nodes.length < 4) await cluster.join();
  await untilStill(cluster);

  // A write beside siblings can be retried only at its first node, so a call must outlast a restart.
  const url = `kv://${cluster.nodes.map(({ address }) => address).join(',')}?timeout=120000ms`;
  const env = { ...process.env, KV_URL: url };
  const kv = (...words: string[]): Promise<unknown> =>
    promisify(execFile)(process.execPath, [kvScript, ...words], { env });
  await using earlier = await (await unpackRelease(lastRelease.version, folder.path)).connect(url);
  await using present = await connect(url);
  for (const name of storedIn) {
    await present.keyspaces.alter(name, { replicas: 3 });
    await untilStill(cluster);
  }
  await using load = new MixedLoad([{ name: 'earlier', client: earlier }]);
  await load.start(storedIn);
  await using follower = await followBackup(kvScript, backups, env);
  const scans = storedIn.map((name) => new PausedScan(earlier, name));

  // A node is down during the first split.
  for (const scan of scans) await scan.readPage();
  await kill(cluster.node(3));
  await kv('split');
  await cluster.node(3).start();
  await cluster.waitReady();
  const first = await mark(present, 'first split');
  await follower.copiedUntil(first.at);

  // A node dies while the halves move apart.
  for (const scan of scans) await scan.readPage();
  await cluster.join();
  await expect.poll(async () => hasMoved(cluster), patiently).toBe(true);
  await kill(cluster.node(2));
  await cluster.node(2).start();
  await untilStill(cluster);
  // The join has begun another backup, and its log must span the second split.
  await follower.copiedUntil(new Date());

  // Two nodes die right after the second split.
  await kv('split');
  await Promise.all([1, 4].map((number) => kill(cluster.node(number))));
  await Promise.all([1, 4].map((number) => cluster.node(number).start()));
  await cluster.waitReady();
  expect(await planOf(cluster)).toMatchObject({ partitions: 1024, members: { length: 5 } });
  const second = await mark(present, 'second split');
  for (const scan of scans) expect(await scan.readRest()).toEqual(stored);
  await load.stop();
  await load.readBack();
  expect(load.complaints).toEqual([]);
  expect(await follower.stop()).toBe(0);

  await kv('restore', '--yes', '--from', backups, ...kinds.flatMap((name) => ['--keyspace', name]));
  await load.readBack();
  expect(load.complaints).toEqual([]);
  for (const name of storedIn) expect(await new PausedScan(present, name).readRest()).toEqual(stored);
  for (const { at, text } of [first, second]) {
    await kv('restore', '--yes', '--from', backups, '--keyspace', 'strong', '--at', at.toISOString());
    expect(await present.keyspace('strong').get('mark')).toBe(text);
    expect(await new PausedScan(present, 'strong').readRest()).toEqual(stored);
  }
});

async function kill(node: LocalNode): Promise<void> {
  node.kill();
  await node.exited;
}

function planOf(cluster: LocalCluster): Promise<Plan | undefined> {
  return askNode<Plan>(cluster.node(1).address, '/v1/cluster/plan');
}

/** A member gets its share in a later epoch than the one in which it joins. */
function isStill(plan: Plan | undefined, members: number): boolean {
  return plan?.state === 'still' && plan.members.filter(({ shareAfter }) => shareAfter > 0).length === members;
}

async function hasMoved(cluster: LocalCluster): Promise<boolean> {
  const plan = await planOf(cluster);
  return (plan?.copies.moved ?? 0) > 0 || isStill(plan, cluster.nodes.length);
}

async function untilStill(cluster: LocalCluster): Promise<void> {
  await expect.poll(async () => isStill(await planOf(cluster), cluster.nodes.length), patiently).toBe(true);
  await cluster.waitReady();
}

/**
 * Returns a moment at which the key `mark` had this text. It has another one afterwards. The moment comes from the
 * write's stamp, as a restore goes by stamps, and these differ from this process's clock by some milliseconds.
 */
async function mark(client: KvClient, text: string): Promise<{ readonly at: Date; readonly text: string }> {
  const write = async (value: string): Promise<number> =>
    parseVersion((await client.keyspace('strong').set('mark', value)).version).ms;
  const atMs = await write(text);
  // A moment includes all writes of its millisecond.
  await expect.poll(() => write(text), patiently).toBeGreaterThan(atMs);
  await write('later');
  return { at: new Date(atMs), text };
}

/** A scan of the sample's keys that keeps its cursor between calls. */
class PausedScan {
  readonly #client: KvClient;
  readonly #keyspace: string;
  readonly #found: string[] = [];
  #cursor: string | undefined;

  constructor(client: KvClient, keyspace: string) {
    this.#client = client;
    this.#keyspace = keyspace;
  }

  async readPage(): Promise<void> {
    const keyspace = this.#client.keyspace<number>(this.#keyspace);
    const page = await keyspace.scanPage({ prefix: 'key-', limit: 50, cursor: this.#cursor });
    this.#found.push(...page.entries.map(({ key, value }) => `${String(key)}=${value}`));
    this.#cursor = page.cursor;
  }

  /** Returns the entries of all pages, sorted. */
  async readRest(): Promise<string[]> {
    do await this.readPage();
    while (this.#cursor !== undefined);
    return this.#found.sort();
  }
}
