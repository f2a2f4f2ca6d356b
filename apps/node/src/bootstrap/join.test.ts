// @module-tag thorough
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { requestJson } from '@kv/admin-client';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type RunningNode, startNode } from '../compose.ts';
import type { Config } from '../config/config.ts';
import { freePorts } from '../testing/free-ports.ts';
import { TestCertificates } from '../testing/test-certificates.ts';
import { eventually, TestCluster } from '../testing/test-cluster.ts';
import { foundingPath } from './founding-file.ts';
import { joinCluster } from './join.ts';

let cluster: TestCluster;
const joined: RunningNode[] = [];
afterEach(async () => {
  await Promise.all(joined.splice(0).map((node) => node.close()));
  await cluster.close();
});

function configOf(name: string, more: Partial<Config> = {}): Config {
  const { topology: _, node: __, ...config } = cluster.config(0);
  return { ...config, data: join(cluster.folder, name), join: `127.0.0.1:${cluster.ports[0]}`, ...more };
}

let ended: Error | undefined;

async function started(config: Config): Promise<RunningNode> {
  const fatal = (error: Error): void => void (ended = error);
  const events = { listening: () => undefined, ready: () => undefined, fatal };
  const node = await startNode(config, events);
  joined.push(node);
  await eventually(() => node.member.ready);
  return node;
}

const urlOf = (port: number | string, key: string): string =>
  `http://127.0.0.1:${port}/v1/keyspaces/default/keys/${key}`;

it('a cluster rejects founders and joining nodes that run a release before 0.12.0, and does not add them', async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  const address = `127.0.0.1:${cluster.ports[0]}`;
  const refusal = { status: 409, body: { code: 'MEMBERS_TOO_OLD' } };
  const founding = { method: 'GET', path: foundingPath };
  const path = '/v1/cluster/members/00000000-0000-4000-8000-000000000099';
  const joining = { method: 'PUT', path, body: { address: '127.0.0.1:1' } };
  for (const headers of [{}, { 'user-agent': 'kv-node/0.11.0' }]) {
    for (const request of [founding, joining]) {
      expect(await requestJson(address, { ...request, headers })).toMatchObject(refusal);
    }
  }
  expect(cluster.node(0).member.topology.state.members).toHaveLength(1);
  for (const release of ['0.12.0', '0.50.0', '1.0.0']) {
    const headers = { 'user-agent': `kv-node/${release}` };
    expect(await requestJson(address, { ...founding, headers })).toMatchObject({ status: 200 });
  }
});

const reported = (name: string, version: string) => ({ name, state: 'reported', version });

it.each([
  ['a node of 0.11.0', 200, [reported('a', '0.12.0'), reported('b', '0.11.0')], /^b runs .* or stop all nodes/],
  ['no route for versions', 404, [], /runs a release before 0\.12\.0/],
  ['a silent node', 200, [reported('a', '0.12.0'), { name: 'b', state: 'silent' }], /^b has not said which release/],
  ['an answer without versions', 200, [], /has not said which release/],
])('joinCluster does not ask to join a cluster with %s', async (_, status, members, message) => {
  cluster = await TestCluster.start({ nodes: 1 });
  const [port = 0] = await freePorts(1);
  const methods = new Set<string | undefined>();
  await using _server = createServer(({ method }, response) => {
    methods.add(method);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify({ members }));
  }).listen(port, '127.0.0.1');
  let nowMs = 0;
  const hurried = { now: () => (nowMs += 60_000) };
  await expect(joinCluster(`127.0.0.1:${port}`, configOf('new'), undefined, hurried)).rejects.toThrow(message);
  expect([...methods]).toEqual(['GET']);
});

describe('a node that joins', () => {
  it('gets advice on how to extend a keyspace to its new data centre', async () => {
    cluster = await TestCluster.start();
    const { advice } = await joinCluster(`127.0.0.1:${cluster.ports[0]}`, configOf('new', { dataCentre: 'paris' }));
    expect(advice).toEqual([expect.stringContaining('kv keyspace change default --replicas first=3,paris=3')]);
  });

  it('needs only a member address and a folder, receives its replicas, restarts with the same options, and can leave', async () => {
    cluster = await TestCluster.start();
    const [port = 0] = cluster.ports;
    for (let key = 0; key < 30; key += 1) {
      expect((await fetch(urlOf(port, `${key}`), { method: 'PUT', body: `${key}` })).status).toBe(204);
    }
    const fourth = await started(configOf('new'));
    const { id } = fourth.member;
    expect(fourth.member.status()).toMatchObject({ name: 'node-4' });
    const keyspace = fourth.member.topology.keyspace('default');
    const copies = (): number => (keyspace === undefined ? 0 : fourth.member.topology.shareOf(id, keyspace).copies);
    await eventually(() => copies() > 40 && fourth.member.topology.state.elastic?.moving.length === 0);
    const { address } = fourth.member.status();
    for (let key = 0; key < 30; key += 1) {
      const answer = await fetch(urlOf(address.split(':')[1] ?? '', `${key}`));
      expect(await answer.text()).toBe(`${key}`);
    }
    await joined.splice(0)[0]?.close();
    const again = await started(configOf('new'));
    expect(again.member.status()).toMatchObject({ id, name: 'node-4', address, generation: 2 });
    const leave = (name: string) => fetch(`http://127.0.0.1:${port}/v1/cluster/members/${name}`, { method: 'DELETE' });
    expect((await leave('node-9')).status).toBe(404);
    expect((await leave('node-4')).status).toBe(202);
    await eventually(() => ended !== undefined);
    expect(ended).toMatchObject({ code: 'LEFT' });
  });

  it('joins a TLS cluster under the member id in its certificate, if any of the listed addresses answers', async () => {
    const certificates = await TestCertificates.create();
    cluster = await TestCluster.start({ certificates });
    const id = '99999999-9999-4999-8999-999999999999';
    const files = certificates.write(join(cluster.folder, 'tls'), await certificates.member(id));
    const tls = { tlsCertificate: files.certificate, tlsKey: files.key, tlsCa: files.ca };
    const [silent = 0] = await freePorts(1);
    const members = [silent, ...cluster.ports].map((port) => `127.0.0.1:${port}`).join();
    const fourth = await started(configOf('new', { ...tls, join: members, rack: 'b' }));
    expect(fourth.member.id).toBe(id);
    expect(fourth.member.topology.member(id)).toMatchObject({ name: 'node-4', rack: 'b' });
    await eventually(() => cluster.node(2).member.status().members[3]?.state === 'alive');
    const { tlsCertificate: _, tlsKey: __, tlsCa: ___, ...plain } = configOf('without', { join: members });
    await expect(startNode(plain, {} as never)).rejects.toThrow('speaks TLS only');
  });

  it('replaces a stopped node, and takes over its name and data', async () => {
    cluster = await TestCluster.start();
    const [port = 0] = cluster.ports;
    for (let key = 0; key < 30; key += 1) {
      expect((await fetch(urlOf(port, `${key}`), { method: 'PUT', body: `${key}` })).status).toBe(204);
    }
    const remove = async (query = '') => {
      const url = `http://127.0.0.1:${port}/v1/cluster/members/node-2/remove${query}`;
      return ((await (await fetch(url, { method: 'POST' })).json()) as { code: string }).code;
    };
    expect(await remove()).toBe('TOO_FEW_MEMBERS');
    expect(await remove('?accept-data-loss=perhaps')).toBe('INVALID_PARAMETER');
    expect(await remove('?force=true')).toBe('UNKNOWN_PARAMETER');
    const heir = configOf('heir', { replace: 'node-2' });
    // Each call of now() advances the clock past the join timeout.
    let nowMs = 0;
    const hurried = { now: () => (nowMs += 60_000) };
    await expect(joinCluster(heir.join!, heir, undefined, hurried)).rejects.toThrow('node-2 answers');
    await cluster.stopNode(1);
    const { member } = cluster.node(0);
    expect(member.status().members.map(({ state }) => state)).not.toContain('down');
    const second = await started(heir);
    expect(second.member.status()).toMatchObject({ name: 'node-2' });
    await eventually(() => member.topology.state.elastic?.moving.length === 0);
    await cluster.stopNode(2);
    for (let key = 0; key < 30; key += 1) expect(await (await fetch(urlOf(port, `${key}`))).text()).toBe(`${key}`);
  });

  it('reports why the cluster refuses the join', async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    await expect(startNode(configOf('named', { node: 'node-1' }), {} as never)).rejects.toMatchObject({
      code: 'CANNOT_JOIN',
      message: expect.stringContaining('there is a node named node-1 already') as string,
    });
    const taken = `127.0.0.1:${cluster.ports[0]}`;
    await expect(startNode(configOf('there', { listen: taken }), {} as never)).rejects.toThrow(`listens at ${taken}`);
    const far = configOf('far', { listen: '192.0.2.1:7400' });
    await expect(startNode(far, {} as never)).rejects.toThrow('choose another address than 192.0.2.1:7400');
  });

  it('is rejected on the folder of another node, and can retry with another address if the first one was taken', async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    const { state } = cluster.node(0).member.topology;
    const { data } = cluster.config(0);
    await expect(startNode(configOf('', { data }), {} as never)).rejects.toThrow('is the directory of another node');
    expect(cluster.node(0).member.topology.state).toBe(state);
    const [taken = 0, free = 0] = await freePorts(2);
    const server = createServer().listen(taken, '127.0.0.1');
    await expect(startNode(configOf('new', { listen: `127.0.0.1:${taken}` }), {} as never)).rejects.toThrow();
    server.close();
    const second = await started(configOf('new', { listen: `127.0.0.1:${free}` }));
    expect(second.member.status()).toMatchObject({ name: 'node-2', address: `127.0.0.1:${free}` });
    await eventually(() => cluster.node(0).member.status().members[1]?.state === 'alive');
  });

  it('chooses another port if another node has taken the port that join.json records', async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    const config = configOf('late');
    const id = '99999999-9999-4999-8999-999999999999';
    mkdirSync(config.data);
    writeFileSync(join(config.data, 'join.json'), JSON.stringify({ id, address: `127.0.0.1:${cluster.ports[0]}` }));
    const late = await started(config);
    expect(late.member.id).toBe(id);
    expect(late.member.topology.state.members).toHaveLength(2);
  });

  it('retries under the same id while the cluster answers 503', async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    const [port = 0] = await freePorts(1);
    const asked: string[] = [];
    const server = createServer((request, response) => {
      if (request.method === 'GET') return void response.end(JSON.stringify({ members: [reported('a', '0.12.0')] }));
      asked.push(request.url ?? '');
      const isOver = asked.length === 3;
      response.writeHead(isOver ? 409 : 503, { 'content-type': 'application/json' });
      response.end(JSON.stringify({ detail: isOver ? 'enough' : 'too few voters' }));
    }).listen(port, '127.0.0.1');
    await expect(startNode(configOf('late', { join: `127.0.0.1:${port}` }), {} as never)).rejects.toThrow('enough');
    server.close();
    expect(new Set(asked).size).toBe(1);
  });

  it.each([
    [[503, 409], 'answer 2'],
    [[503], 'answer 1'],
  ])('asks both members even after the timeout, and reports the last answer: %j', async (statuses, message) => {
    cluster = await TestCluster.start({ nodes: 1 });
    // This node runs in the same process, whose clock the test changes.
    await cluster.stopNode(0);
    const now = performance.now.bind(performance);
    const ports = await freePorts(2);
    const servers = statuses.map((status, index) =>
      createServer((_, response) => {
        // Moves the clock past the join timeout.
        vi.spyOn(performance, 'now').mockImplementation(() => now() + 60_000);
        response.writeHead(status, { 'content-type': 'application/json' });
        response.end(JSON.stringify({ detail: `answer ${index + 1}` }));
      }).listen(ports[index], '127.0.0.1'),
    );
    const members = ports.map((port) => `127.0.0.1:${port}`).join();
    const refused = await startNode(configOf('late', { join: members }), {} as never).catch((error: Error) => error);
    vi.restoreAllMocks();
    for (const server of servers) server.close();
    expect(refused).toMatchObject({ code: 'CANNOT_JOIN', message });
  });
});
