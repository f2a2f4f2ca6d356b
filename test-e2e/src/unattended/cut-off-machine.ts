/**
 * One of four machines runs two members. The network cuts it off while a client on its side writes, healing removes both
 * members, and the network returns. Meanwhile one keyspace is replaced, as a restore does. Nobody touches the servers.
 */
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@kv/client-sdk';
import { askNode, findFreePorts } from '@kv/local-cluster';
import { kvScript } from '../bundled-command.ts';
import { FaultyNetwork } from '../faults/network/faulty-network.ts';

export interface CutOffMachine {
  /** The writes that the machine acknowledged while it was cut off, by level. */
  readonly acknowledged: Readonly<Record<'one' | 'quorum', number>>;
  /** Those of them that are not read in the end. */
  readonly lost: number;
  /** The writes into the replaced keyspace that are in the new one, and those that `kv export-unmerged` fails to print. */
  readonly misplaced: number;
  /** The exit codes of `kv status --check`, before and after the old folders are deleted. */
  readonly checks: readonly number[];
}

interface Status {
  readonly members: readonly { readonly state: string }[];
  readonly handBacks?: readonly { readonly folder: string; readonly state: string; readonly unmerged: number }[];
}

/** The last byte of each member's address. Linux routes all of 127.0.0.0/8 to itself. */
const machines = [1, 1, 2, 3, 4];
const keys = Array.from({ length: 20 }, (_, index) => `order-${index}`);
const stepTimeoutMs = 120_000;

export async function runCutOffMachine(folder: string, say: (line: string) => void): Promise<CutOffMachine> {
  await using network = new FaultyNetwork();
  await using cluster = await startMembers(folder, network);
  const [inside = '', , outside = ''] = cluster.members.map(({ address }) => address);
  const until = async (what: string, address: string, isSo: (status: Status) => boolean): Promise<Status> => {
    let status: Status | undefined;
    for (const deadline = performance.now() + stepTimeoutMs; performance.now() < deadline; await delay(250)) {
      status = await askNode<Status>(address, '/v1/cluster/status');
      if (status === undefined || !isSo(status)) continue;
      say(what);
      return status;
    }
    throw new Error(`this did not happen in time: ${what}\n${JSON.stringify([status?.members, status?.handBacks])}`);
  };
  const count = ({ members }: Status, state: string): number => members.filter((each) => each.state === state).length;
  for (const address of [inside, outside]) {
    await until(`${address} hears five members`, address, (status) => count(status, 'alive') === 5);
  }

  const names = cluster.members.map(({ name }) => name);
  const crossing = names.slice(0, 2).flatMap((a) => names.slice(2).flatMap((b) => [[a, b] as const, [b, a] as const]));
  network.links.set(crossing, { type: 'cut' });
  await until('the first machine is cut off', inside, (status) => count(status, 'down') === 3);
  const one = await writeAll(inside, 'default', 'one');
  const quorum = await writeAll(inside, 'default', 'quorum');
  const replaced = await writeAll(inside, 'replaced', 'one');
  await until('both its members are removed', outside, ({ members }) => members.length === 3);
  await using client = await connect({ nodes: [outside] });
  await client.keyspaces.create('restored', {}, { timeoutMs: 60_000 });
  await client.keyspaces.rename('restored', 'replaced', { replace: true, timeoutMs: 60_000 });

  network.links.mend();
  const areHandedBack = ({ handBacks = [] }: Status): boolean =>
    handBacks.filter(({ state }) => state !== 'running').length === 2;
  const { handBacks = [] } = await until('both have joined again, and handed back', outside, areHandedBack);
  const read = (keyspace: string, wanted: readonly string[]) =>
    Promise.all(wanted.map((key) => client.keyspace<string>(keyspace).get(key, { sloppy: false, timeoutMs: 60_000 })));
  const lost = (await read('default', [...one, ...quorum])).filter((value) => value !== 'paid').length;
  const merged = (await read('replaced', replaced)).filter((value) => value !== undefined).length;

  const before = await kv('status', outside, '--check');
  say(before.stdout);
  let [exported, whole] = ['', ''];
  for (const { folder: old, unmerged } of handBacks) {
    if (unmerged > 0) exported += (await kv('export-unmerged', old, '--keyspace', 'replaced')).stdout;
    // Without its result, the folder is like one that was never handed back.
    rmSync(join(old, 'hand-back.json'));
    whole += (await kv('export-unmerged', old)).stdout;
    rmSync(old, { recursive: true });
  }
  const lineOf = (key: string): string => `{"key":"${key}","contentType":"text/plain","value":{"text":"paid"}}\n`;
  const missingIn = (text: string, wanted: readonly string[]): number =>
    wanted.filter((key) => !text.includes(lineOf(key))).length;
  const missing = missingIn(exported, replaced) + missingIn(whole, one);
  await until('the old folders are forgotten', outside, (status) => status.handBacks === undefined);
  const checks = [before.code, (await kv('status', outside, '--check')).code];
  return { acknowledged: { one: one.length, quorum: quorum.length }, lost, misplaced: merged + missing, checks };
}

/** Writes over HTTP, since the SDK would find the other machines. Returns the keys that were acknowledged. */
async function writeAll(address: string, keyspace: string, level: string): Promise<string[]> {
  const acknowledged: string[] = [];
  for (const key of keys.map((name) => `${level}-${name}`)) {
    const url = `http://${address}/v1/keyspaces/${keyspace}/keys/${key}?level=${level}`;
    const response = await fetch(url, { method: 'PUT', body: 'paid', headers: { 'content-type': 'text/plain' } });
    await response.arrayBuffer();
    if (response.ok) acknowledged.push(key);
  }
  return acknowledged;
}

function kv(...args: readonly string[]): Promise<{ code: number; stdout: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [kvScript, ...args], (error, stdout) =>
      resolve({ code: Number(error?.code ?? 0), stdout }),
    );
  });
}

interface Members extends AsyncDisposable {
  readonly members: readonly { readonly name: string; readonly address: string }[];
}

async function startMembers(folder: string, network: FaultyNetwork): Promise<Members> {
  const ports = await findFreePorts(machines.length);
  const members = machines.map((machine, index) => ({
    id: randomUUID(),
    name: `node-${index + 1}`,
    address: `127.0.0.${machine}:${ports[index]}`,
    rack: `machine-${machine}`,
  }));
  const keyspaces = ['default', 'replaced'].map((name, index) => ({ id: index + 1, name, replicas: 3 }));
  const topology = join(folder, 'machines.json');
  writeFileSync(topology, JSON.stringify({ clusterId: randomUUID(), partitions: 32, members, keyspaces }));
  const behind: string[] = [];
  for (const member of members) behind.push(await network.front(member));
  const children = members.map(({ name }, index) => {
    const data = join(folder, `cut-off-${name}`);
    const args = [
      'node',
      '--topology',
      topology,
      '--node',
      name,
      '--data',
      data,
      '--create',
      '--listen',
      behind[index] ?? '',
    ];
    const env = { ...process.env, KV_HEAL_AFTER: '15s', KV_MEMORY_BUDGET: '32' };
    // A node stops when its channel closes, so it never outlives this process.
    return spawn(process.execPath, [kvScript, ...args], { env, stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
  });
  const exits = children.map((child) => once(child, 'exit'));
  return {
    members,
    async [Symbol.asyncDispose]() {
      for (const child of children) child.kill('SIGKILL');
      await Promise.all(exits);
    },
  };
}
