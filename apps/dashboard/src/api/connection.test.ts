import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Connection } from './connection.ts';

async function connectTo(listener: RequestListener): Promise<Connection> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  vi.stubGlobal('location', { href: `http://127.0.0.1:${(server.address() as AddressInfo).port}/ui/` });
  vi.stubGlobal('document', { querySelector: () => null });
  onTestFinished(() => {
    vi.unstubAllGlobals();
    server.close().closeAllConnections();
  });
  return new Connection();
}

it.each([200, 503])(
  'a node that freezes after the headers of a %i counts as one that did not answer',
  async (status) => {
    const connection = await connectTo((_, outgoing) => outgoing.writeHead(status).flushHeaders());
    await expect(connection.send('key', { method: 'PUT', timeoutMs: 100 })).rejects.toMatchObject({
      code: 'NO_ANSWER',
      message: 'the node did not answer; the change may have been made',
    });
  },
);

it('an answer without a body keeps its status and headers', async () => {
  const connection = await connectTo((_, outgoing) => outgoing.writeHead(204, { 'kv-outcome': 'applied' }).end());
  const { status, headers } = await connection.send('key');
  expect([status, headers.get('kv-outcome')]).toEqual([204, 'applied']);
});

it.each([
  [503, 'the node did not answer its proxy (HTTP 503)'],
  [413, 'a proxy did not pass on the request (HTTP 413)'],
])('the status %i of a proxy becomes a sentence', async (status, message) => {
  const connection = await connectTo((_, outgoing) => outgoing.writeHead(status).end('<html>'));
  await expect(connection.json('key')).rejects.toMatchObject({ code: 'NO_ANSWER', message });
});
