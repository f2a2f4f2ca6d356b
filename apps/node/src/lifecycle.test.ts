// @module-tag thorough
import { spawnSync } from 'node:child_process';
import { EventEmitter } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { askToLeave } from '@kv/admin-client';
import { connect } from '@kv/client-sdk';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { noteRemoval } from './bootstrap/rejoin.ts';
import { type ProcessMessage, runProcess } from './lifecycle.ts';
import { successorOf } from './security/successor.ts';
import { freePorts } from './testing/free-ports.ts';
import { RawConnection, send } from './testing/raw-http.ts';
import { TestCertificates } from './testing/test-certificates.ts';
import { eventually, TestCluster } from './testing/test-cluster.ts';

/** A fake `process` that records the node's output, IPC messages, exit codes and signals. */
class FakeProcess extends EventEmitter {
  readonly argv: string[];
  readonly env: NodeJS.ProcessEnv = {};
  readonly messages: ProcessMessage[] = [];
  readonly exits: number[] = [];
  readonly signals: string[] = [];
  printed = '';
  errors = '';
  readonly stdout = Object.assign(new EventEmitter(), { write: (text: string) => (this.printed += text) });
  readonly stderr = { write: (text: string) => (this.errors += text) };

  constructor(args: readonly string[]) {
    super();
    this.argv = ['node', 'main.js', ...args];
  }

  readonly send = (message: ProcessMessage, _handle?: unknown, _options?: unknown, done?: () => void): boolean => {
    this.messages.push(message);
    done?.();
    return true;
  };

  readonly exit = (code: number): void => void this.exits.push(code);

  readonly kill = (_pid: number, signal: string): void => void this.signals.push(signal);

  start(): this {
    runProcess(this as unknown as Parameters<typeof runProcess>[0]);
    return this;
  }

  async ended(): Promise<number> {
    await eventually(() => this.exits.length > 0);
    return this.exits[0] ?? -1;
  }

  async ready(): Promise<void> {
    await eventually(() => this.messages.some(({ type }) => type === 'ready'));
  }
}

let cluster: TestCluster;
let args: (changes?: Record<string, string | true>) => string[];
let fresh = 0;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  await cluster.stopNode(0);
  args = (changes = {}) => {
    const { topology = '', node = '', data } = cluster.config(0);
    const options: Record<string, string | true> = { topology, node, data, 'log-level': 'silent', ...changes };
    return Object.entries(options).map(([name, value]) => (value === true ? `--${name}` : `--${name}=${value}`));
  };
});
afterAll(() => cluster.close());

function start(changes?: Record<string, string | true>): FakeProcess {
  const process = new FakeProcess(args(changes)).start();
  onTestFinished(async () => {
    if (process.exits.length === 0) process.emit('SIGTERM');
    await process.ended();
  });
  return process;
}

function freshFolder(): string {
  fresh += 1;
  return join(cluster.folder, `fresh-${fresh}`);
}

describe('a node process', () => {
  it('sends listening and ready to its parent, and serves', async () => {
    const process = start();
    await process.ready();
    expect(process.messages).toEqual([{ type: 'listening' }, { type: 'ready' }]);
    expect((await send({ port: cluster.ports[0] ?? 0, path: '/readyz' })).status).toBe(200);
  });

  it('creates its data folder with mode 0700, and the parent and log folders with the default mode', async () => {
    const [usual, above] = [freshFolder(), freshFolder()];
    mkdirSync(usual);
    const [data, logs] = [join(above, 'data'), join(above, 'data', 'logs')];
    const process = start({ data, create: true, 'log-file': join(logs, 'node.log') });
    await process.ready();
    const modes = [usual, above, logs, data].map((folder) => statSync(folder).mode & 0o777);
    expect(modes).toEqual([modes[0], modes[0], modes[0], 0o700]);
  });

  it('warns of --insecure on stderr, in the status, on the front page and in the log', async () => {
    const logFile = join(cluster.folder, 'insecure.log');
    const process = start({ insecure: true, 'log-file': logFile, 'log-level': 'warn' });
    await process.ready();
    expect(process.errors).toMatch(/--insecure: whoever reaches this node may read and change everything\n$/);
    const ask = async (path: string) => (await send({ port: cluster.ports[0] ?? 0, path })).body.toString();
    expect(JSON.parse(await ask('/v1/cluster/status'))).toMatchObject({ insecure: true });
    expect(await ask('/')).toMatch(/^INSECURE: /);
    await expect.poll(() => readFileSync(logFile, 'utf8')).toContain('"event":"listening-without-authentication"');
  });

  it('warns if its memory budget exceeds the available memory', async () => {
    const logFile = join(cluster.folder, 'memory.log');
    await start({
      'memory-budget': '1000',
      'nodes-on-machine': '100000',
      'log-file': logFile,
      'log-level': 'warn',
    }).ready();
    await expect
      .poll(() => readFileSync(logFile, 'utf8'))
      .toMatch(/"memoryBudget":1000,.*"event":"memory-budget-too-large"/);
  });

  it('reopens its log on SIGHUP, and keeps the old file if it cannot', async () => {
    const logFile = join(cluster.folder, 'rotated.log');
    const process = start({ 'log-file': logFile, 'log-level': 'info' });
    await process.ready();
    renameSync(logFile, `${logFile}.1`);
    mkdirSync(logFile);
    process.emit('SIGHUP');
    await expect.poll(() => readFileSync(`${logFile}.1`, 'utf8')).toContain('"event":"log-not-reopened"');
    rmdirSync(logFile);
    process.emit('SIGHUP');
    process.emit('SIGTERM');
    expect(await process.ended()).toBe(0);
    await expect.poll(() => readFileSync(logFile, 'utf8')).toMatch(/"log-reopened"[^]*"reason":"SIGTERM"/);
  });

  it('ends cleanly on SIGHUP if it logs to a terminal', async () => {
    const process = new FakeProcess(args());
    Object.assign(process.stdout, { isTTY: true });
    await process.start().ready();
    process.emit('SIGHUP');
    expect(await process.ended()).toBe(0);
  });

  it.each(['SIGTERM', 'SIGINT', 'disconnect'])(
    'ends cleanly on %s, and starts again on the same folder',
    async (event) => {
      const process = start();
      await process.ready();
      process.emit(event);
      expect(await process.ended()).toBe(0);
      expect(process.errors).toBe('');
      const again = start();
      await again.ready();
    },
  );

  /** Starts a write, and returns when the node waits for its body of 4 bytes. */
  async function beginWrite(): Promise<RawConnection> {
    const connection = new RawConnection(cluster.ports[0] ?? 0);
    const head = [
      'PUT /v1/keyspaces/default/keys/late HTTP/1.1',
      'Host: x',
      'Content-Length: 4',
      'Expect: 100-continue',
    ];
    await connection.write(`${head.join('\r\n')}\r\n\r\n`);
    await eventually(() => connection.text.includes('100 Continue'));
    return connection;
  }

  it('finishes a running request after SIGTERM, and accepts no new connection', async () => {
    const process = start();
    await process.ready();
    const connection = await beginWrite();
    const idle = new RawConnection(cluster.ports[0] ?? 0);
    await idle.write('GET /livez HTTP/1.1\r\nHost: x\r\n\r\n');
    await eventually(() => idle.text.includes('alive'));
    process.emit('SIGTERM');
    await eventually(() => idle.closed);
    await expect(send({ port: cluster.ports[0] ?? 0, path: '/livez' })).rejects.toThrow(/ECONNREFUSED/);
    await connection.write('late');
    expect(await process.ended()).toBe(0);
    expect(connection.text).toMatch(/HTTP\/1\.1 204 /);
  });

  it('keeps serving during --drain, while /readyz answers 503', async () => {
    const process = start({ drain: '400ms' });
    await process.ready();
    const ask = async (path: string) => (await send({ port: cluster.ports[0] ?? 0, path })).status;
    expect(await ask('/readyz?caught-up')).toBe(200);
    const startedAt = performance.now();
    process.emit('SIGTERM');
    expect(await ask('/readyz')).toBe(503);
    expect(await ask('/v1/keyspaces/default/keys/none')).toBe(404);
    expect(await process.ended()).toBe(0);
    expect(performance.now() - startedAt).toBeGreaterThan(390);
  });

  it('reports a hanging disk on /readyz during its start, and kills itself with SIGKILL on SIGTERM', async () => {
    const hangFile = join(cluster.folder, 'hang');
    writeFileSync(hangFile, '');
    const process = start({ 'hang-disk-file': hangFile });
    const ask = () => send({ port: cluster.ports[0] ?? 0, path: '/readyz' }).catch(() => undefined);
    await eventually(async () => (await ask())?.body.includes('its disk does not answer a sync') === true);
    process.emit('SIGTERM');
    expect([process.signals, process.exits]).toEqual([['SIGKILL'], []]);
    expect(process.errors).toMatch(/^node-1: ends by SIGKILL, because its disk does not answer/);
    // The fake process survives, so the start goes on.
    rmSync(hangFile);
    await process.ready();
    process.emit('disconnect');
    await process.ended();
  });

  it('as PID 1 with a hanging disk, exits by execve instead of SIGKILL', {
    tags: 'thorough',
  }, async () => {
    const [hangFile, logFile] = [join(cluster.folder, 'hang'), join(cluster.folder, 'init.log')];
    const execve = vi.fn();
    const process = start({ 'hang-disk-file': hangFile, 'log-file': logFile, 'log-level': 'info' });
    Object.assign(process, { pid: 1, execPath: 'node', execve });
    await process.ready();
    writeFileSync(hangFile, '');
    await expect.poll(() => readFileSync(logFile, 'utf8')).toContain('disk-stalled');
    process.emit('uncaughtException', new Error('the disk has failed'));
    expect([process.signals, process.exits]).toEqual([[], []]);
    expect(execve.mock.calls).toEqual([['node', ['node', '--eval', 'process.exit(1)'], {}]]);
    // The fake process survives, so the test stops the node.
    rmSync(hangFile);
    process.emit('disconnect');
    await expect.poll(() => readFileSync(logFile, 'utf8')).toContain('"event":"stopped"');
  });

  it('stops after two seconds if a request never ends', async () => {
    const process = start();
    await process.ready();
    await beginWrite();
    const startedAt = performance.now();
    process.emit('SIGTERM');
    expect(await process.ended()).toBe(0);
    expect(performance.now() - startedAt).toBeGreaterThan(1900);
  });

  it('exits at once on a second signal, but ignores the duplicate that npm forwards', async () => {
    const process = start();
    await process.ready();
    process.emit('SIGINT');
    process.emit('SIGINT');
    expect(process.exits).toEqual([]);
    process.emit('SIGTERM');
    expect(process.exits).toEqual([1]);
    await eventually(() => process.exits.length === 2);
  });

  it('prints its help and starts nothing', () => {
    const process = new FakeProcess(['--help']).start();
    expect(process.printed).toContain('--topology FILE');
    expect(process.messages).toEqual([]);
  });

  it('ignores EPIPE while it prints its help', () => {
    const process = new FakeProcess(['--help']).start();
    process.stdout.emit('error', Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }));
    expect([process.errors, process.exits]).toEqual(['', []]);
  });

  it('reports an uncaught exception in one line, and exits with 1', async () => {
    const process = start();
    await process.ready();
    process.emit('uncaughtException', new Error('two\n  lines'));
    expect(await process.ended()).toBe(1);
    expect(process.errors).toBe('node-1: two lines\n');
    process.emit('SIGTERM');
    await eventually(() => process.exits.includes(0));
  });
});

describe('a node that cannot start', () => {
  async function failureOf(process: FakeProcess): Promise<string> {
    expect(await process.ended()).toBe(1);
    expect(process.errors.trimEnd()).not.toContain('\n');
    expect(process.messages.at(-1)).toEqual({ type: 'failed', message: process.errors.trimEnd() });
    expect(process.messages).toHaveLength(1);
    return process.errors;
  }

  it('reports all errors of its configuration', async () => {
    const failure = await failureOf(new FakeProcess(['--data', 'd', '--what']).start());
    expect(failure).toMatch(/--what.*--topology.*--node/);
  });

  it('refuses the directory of another database, and writes nothing into it', async () => {
    const data = freshFolder();
    mkdirSync(data, { recursive: true });
    writeFileSync(join(data, 'data.mdb'), '');
    expect(await failureOf(start({ data }))).toContain('holds a database of LMDB');
    expect(readdirSync(data)).toEqual(['data.mdb']);
  });

  it('refuses an empty folder unless it is its first start', async () => {
    expect(await failureOf(start({ data: freshFolder() }))).toMatch(
      /^node-1: .*no identity.*put the original directory back.*run kv invite --replace node-1,/,
    );
    const created = start({ data: freshFolder(), create: true });
    await created.ready();
  });

  it('refuses the folder of another member', async () => {
    const topology = {
      ...cluster.topology,
      members: [{ ...cluster.topology.members[0], id: '99999999-9999-4999-8999-999999999999' }],
    };
    const file = join(cluster.folder, 'other.json');
    writeFileSync(file, JSON.stringify(topology));
    expect(await failureOf(start({ topology: file }))).toMatch(/belongs to node/);
  });

  it('refuses a folder in use', async () => {
    const process = start();
    await process.ready();
    const [port = 0] = await freePorts(1);
    expect(await failureOf(start({ listen: `127.0.0.1:${port}` }))).toMatch(/lock|in use/i);
  });

  it('names the port that is already in use', async () => {
    const taken = await listening();
    await using _ = taken.server;
    const failure = await failureOf(start({ listen: `127.0.0.1:${taken.port}` }));
    expect(failure).toContain(`port ${taken.port} on 127.0.0.1 is taken`);
  });

  it('refuses an address that is not loopback', async () => {
    expect(await failureOf(start({ listen: '0.0.0.0:0' }))).toMatch(/will not listen on 0\.0\.0\.0:0: only loopback/);
  });

  it('lists the valid names if --node is not in the topology', async () => {
    expect(await failureOf(start({ node: 'node-9' }))).toMatch(
      /--node .*names no node of the topology: choose one of node-1/,
    );
  });

  it('reports the errors of the topology file', async () => {
    const file = join(cluster.folder, 'broken.json');
    writeFileSync(file, '{"clusterId": 1, "partitions": "many", "members": [{}]}');
    const failure = await failureOf(start({ topology: file }));
    for (const fault of ['clusterId', 'partitions', 'members.0.id', 'keyspaces']) expect(failure).toContain(fault);
    expect(await failureOf(start({ topology: '/no/such/file' }))).toMatch(/cannot read the topology file/);
    const { members, ...rest } = cluster.topology;
    writeFileSync(file, JSON.stringify({ ...rest, partitions: 7, members: [...members, ...members] }));
    expect(await failureOf(start({ topology: file }))).toMatch(/power of two.*two nodes with the id/);
  });

  it('names the folder that it cannot write to', async () => {
    const parent = freshFolder();
    writeFileSync(parent, 'a file');
    expect(await failureOf(start({ data: join(parent, 'data'), create: true }))).toContain(
      `cannot make the directory ${parent}: a file with that name exists (EEXIST)`,
    );
    if (process.getuid?.() === 0) return;
    const sealed = freshFolder();
    mkdirSync(sealed);
    chmodSync(sealed, 0o500);
    expect(await failureOf(start({ data: sealed, create: true }))).toContain(sealed);
  });
});

// Spawns real processes, because the failure would be a call that never returns and ignores signals.
it.skipIf(!existsSync('/proc'))('a node exits with an error if its data or log folder is under /proc', () => {
  const source = ['--conditions=@kv/source', join(import.meta.dirname, 'main.ts')];
  const bundle = process.env['KV_NODE_PROGRAM'];
  for (const place of [{ data: '/proc/nope', create: true as const }, { 'log-file': '/proc/nope/node.log' }]) {
    const argv = [...(bundle === undefined ? source : [bundle]), ...args(place)];
    const limits = { encoding: 'utf8', timeout: 50_000, killSignal: 'SIGKILL' } as const;
    const { status, stderr } = spawnSync(process.execPath, argv, limits);
    expect(stderr).toBe(
      'node-1: cannot make the directory /proc/nope: /proc does not allow new directories (ENOENT)\n',
    );
    expect(status).toBe(1);
  }
});

it.skipIf(!existsSync('/dev/full'))('a node serves although its log file is on a full device', async () => {
  const process = start({ 'log-file': '/dev/full', 'log-level': 'info' });
  await process.ready();
  expect((await send({ port: cluster.ports[0] ?? 0, path: '/readyz' })).status).toBe(200);
  process.emit('SIGTERM');
  expect(await process.ended()).toBe(0);
});

it('a node logs one JSON object per line, without keys and values', async () => {
  const logFile = join(cluster.folder, 'node.log');
  const process = start({ 'log-file': logFile, 'log-level': 'info' });
  await process.ready();
  const path = '/v1/keyspaces/default/keys/a-secret-key';
  await send({ port: cluster.ports[0] ?? 0, path, method: 'PUT', body: 'a-secret-value' });
  await send({ port: cluster.ports[0] ?? 0, path: `${path}?r=9` });
  process.emit('SIGTERM');
  await process.ended();
  await expect.poll(() => readFileSync(logFile, 'utf8')).toContain('"event":"stopped"');
  const text = readFileSync(logFile, 'utf8');
  const events = text
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { event: string; node: string }).event);
  expect(events).toEqual(expect.arrayContaining(['started', 'ready', 'stopping', 'stopped']));
  expect(text).not.toContain('a-secret');
  rmSync(logFile);
});

async function listening(): Promise<{ server: Server; port: number }> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return { server, port: typeof address === 'object' ? (address?.port ?? 0) : 0 };
}

it('a node that has left drains, also if it gets SIGTERM meanwhile', { tags: 'thorough' }, async () => {
  await using four = await TestCluster.start({ nodes: 4 });
  await four.stopNode(3);
  const { topology = '', node = '', data } = four.config(3);
  const process = start({ topology, node, data, drain: '1h' });
  await process.ready();
  const address = `127.0.0.1:${four.ports[0]}`;
  using timers = vi.spyOn(globalThis, 'setTimeout');
  await askToLeave(address, 'node-4');
  // A node that learns of its departure from a refused hello may have writes to hand back, so it reports `left` only after the drain.
  const [endDrain] = await vi.waitUntil(() => timers.mock.calls.find(([, ms]) => ms === 3_600_000));
  process.emit('SIGTERM');
  const ask = async (path: string) => (await send({ port: four.ports[3] ?? 0, path })).status;
  expect([await ask('/readyz'), await ask('/livez'), process.exits]).toEqual([503, 200, []]);
  await using kv = await connect(`kv://127.0.0.1:${four.ports[3]},${address}`);
  await kv.keyspace().set('key', 1);
  endDrain();
  expect(await process.ended()).toBe(0);
  expect(process.messages.at(-1)).toEqual({ type: 'left' });
});

describe('a node that healing has removed', () => {
  it('moves its files aside, joins as a new member with its old certificate, and restarts with the same command', {
    tags: 'thorough',
  }, async () => {
    await using healing = await TestCluster.start({
      nodes: 4,
      healAfter: 1,
      certificates: await TestCertificates.create(),
    });
    const { topology = '', node = '', data, tlsCertificate = '', tlsKey = '', tlsCa = '' } = healing.config(3);
    const options = { topology, node, data, 'tls-certificate': tlsCertificate, 'tls-key': tlsKey, 'tls-ca': tlsCa };
    const fourth = () => healing.node(0).member.status().members[3];
    const { id, address } = fourth() ?? {};
    await healing.stopNode(3);
    await eventually(() => fourth() === undefined, 60_000);
    const files = readdirSync(data).filter((name) => !['LOCK', 'hash-trees'].includes(name));

    const returned = start({ ...options, 'log-file': join(data, 'node.log') });
    await eventually(() => fourth()?.state === 'alive' && returned.messages.at(-1)?.type === 'ready', 30_000);
    const newId = fourth()?.id;
    expect(newId).not.toBe(id);
    expect(fourth()).toMatchObject({ name: 'node-4', address });
    expect(readdirSync(join(data, `removed-${id}`))).toEqual(expect.arrayContaining(files));
    expect(readdirSync(data)).toContain('node.log');
    await eventually(() => healing.node(0).member.status().handBacks?.[0]?.state === 'complete', 60_000);

    returned.emit('SIGTERM');
    expect(await returned.ended()).toBe(0);
    await start(options).ready();
    await eventually(() => fourth()?.generation === 2);
    expect(fourth()?.id).toBe(newId);
  });

  it('derives another id if the cluster removed its new member before the first start', {
    tags: 'thorough',
  }, async () => {
    await using healing = await TestCluster.start({ nodes: 4, healAfter: 1 });
    const { topology = '', node = '', data } = healing.config(3);
    const { member: first } = healing.node(0);
    const { id: formerly = '', address = '' } = first.status().members[3] ?? {};
    await healing.stopNode(3);
    await eventually(() => first.topology.member(formerly) === undefined, 60_000);
    await noteRemoval(data, { formerly, address, members: [first.status().address] });
    for (const change of [
      { kind: 'join', member: { id: successorOf(formerly), address }, formerly },
      { kind: 'remove', name: 'node-4', ignoreRoom: true },
    ] as const) {
      expect(await new Promise((done) => first.changeMembers(change, 60_000, done))).toMatchObject({
        outcome: 'changed',
      });
    }

    await start({ topology, node, data }).ready();
    expect(first.topology.member(successorOf(successorOf(formerly)))).toMatchObject({ name: 'node-4' });
    await eventually(() => first.status().handBacks?.[0]?.state === 'complete', 60_000);
    expect(first.status().handBacks).toMatchObject([{ folder: join(data, `removed-${formerly}`) }]);
  });
});
