import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { dialingAgent, dialingRequest } from './dialing-request.ts';
import { lookupWith } from './dns-cache.ts';

const lookup = lookupWith(async () => [{ address: '127.0.0.1', family: 4 }]);

/** It has a thread of its own, so it answers the first bytes of a connection while the test blocks. */
const quickServer = `
  const { parentPort } = require('node:worker_threads');
  const server = require('node:net').createServer((socket) => socket.once('data', () => socket.write('this is not TLS')));
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));`;

it('dialingRequest reads the reply to its TLS handshake, also if the process pauses after it has connected', async () => {
  const server = new Worker(quickServer, { eval: true });
  onTestFinished(async () => void (await server.terminate()));
  const [port] = (await once(server, 'message')) as [number];
  const request = dialingRequest(true, { host: 'kv.test', port, lookup }).end();
  const onSocket = request.onSocket.bind(request);
  request.onSocket = (socket) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
    onSocket(socket);
  };
  await expect(once(request, 'response')).rejects.toThrow('wrong version number');
});

it('a request that waits for the only socket of its agent is answered after the request before it was destroyed', async () => {
  await using server = createServer((request, response) => void (request.url === '/answered' && response.end()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const agent = dialingAgent(false, { maxSockets: 1 });
  const target = { host: 'kv.test', port: (server.address() as AddressInfo).port, lookup, agent };
  const first = dialingRequest(false, target)
    .on('error', () => undefined)
    .end();
  await once(server, 'request');
  first.destroy(new Error('timed out'));
  const second = dialingRequest(false, { ...target, path: '/answered' }).end();
  expect(await once(second, 'response')).toMatchObject([{ statusCode: 200 }]);
  agent.destroy();
});
