/** The order of the requests, with stand-ins for the nodes on loopback. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { copyAtOnce } from './copy-at-once.ts';
import type { Member } from './members.ts';

/** Returns the address. */
async function listen(answer: RequestListener): Promise<string> {
  const server = createServer(answer);
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('a node before 0.7.0 holds writes while it prepares, and the others only after it has flushed', async () => {
  const members: Member[] = [];
  const asked: string[] = [];
  for (const name of ['old', 'new']) {
    const address = await listen(({ method, url = '' }, response) => {
      if (url === '/livez') return void response.end();
      const step = /\/(status|prepare|log|files|release)/.exec(url)?.[1] ?? `${method} ${name}`;
      if (name === 'old' && step === 'prepare') return void response.writeHead(404).end('{"code":"NOT_FOUND"}');
      asked.push(step);
      response.end(JSON.stringify({ epoch: 1, members, keyspaces: [], canLose: { reads: 0 }, nowMs: 0, held: true }));
    });
    members.push({ id: name, name, state: 'alive', address });
  }
  await copyAtOnce({ addresses: members.map(({ address }) => address), variables: {} }, { follows: true });
  expect(asked.join(', ')).toBe(
    'status, status, status, prepare, PUT old, log, log, status, PUT new, files, files, release, release',
  );
});

it('a data centre that has just gone dark gets one request, and the backup goes on once it counts as down', async () => {
  const states = ['suspect', 'suspect', 'suspect'];
  let darkRequests = 0;
  const dark = await listen((request) => {
    darkRequests += 1;
    request.destroy();
  });
  const address: string = await listen(({ url }, response) => {
    const state = darkRequests === 0 ? 'alive' : ((url?.endsWith('status') ? states.pop() : undefined) ?? 'down');
    const members = [
      { id: 'b', name: 'b', address, state: 'alive', weight: 1, dataCentre: 'berlin' },
      { id: 'p', name: 'p', address: dark, state, weight: 1, dataCentre: 'paris' },
    ];
    response.end(JSON.stringify({ epoch: 1, members, keyspaces: [{}], uncovered: [], nowMs: 0, held: true }));
  });
  const { present } = await copyAtOnce({ addresses: [address], variables: {} }, { dataCentre: 'berlin' });
  expect([present.map(({ name }) => name), darkRequests]).toEqual([['b'], 1]);
});
