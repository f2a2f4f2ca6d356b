/** The order of the requests, with stand-ins for the nodes on loopback. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { copyAtOnce } from './copy-at-once.ts';
import type { Member } from './members.ts';

it('a node before 0.7.0 holds writes while it prepares, and the others only after it has flushed', async () => {
  const members: Member[] = [];
  const asked: string[] = [];
  for (const name of ['old', 'new']) {
    const server = createServer(({ method, url = '' }, response) => {
      const step = /\/(status|prepare|log|files|release)/.exec(url)?.[1] ?? `${method} ${name}`;
      if (name === 'old' && step === 'prepare') return void response.writeHead(404).end('{"code":"NOT_FOUND"}');
      asked.push(step);
      response.end(JSON.stringify({ epoch: 1, members, keyspaces: [], canLose: { reads: 0 }, nowMs: 0, held: true }));
    });
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    members.push({ id: name, name, address: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  }
  await copyAtOnce({ addresses: members.map(({ address }) => address), variables: {} }, { follows: true });
  expect(asked.join(', ')).toBe('status, prepare, PUT old, log, log, status, PUT new, files, files, release, release');
});
