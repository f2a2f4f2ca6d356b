import type { AddressInfo } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { ConnectionLimiter } from '../../network/connection-limiter.ts';
import { RawConnection } from '../../testing/raw-http.ts';
import { TestCertificates } from '../../testing/test-certificates.ts';
import { eventually, memberId } from '../../testing/test-cluster.ts';
import type { HttpApp } from './app.ts';
import { HttpServer } from './http-server.ts';

const log = { info: () => undefined, warn: () => undefined, error: () => undefined };
const certificates = await TestCertificates.create();
const { certificate, key } = await certificates.member(memberId(0));
const ca = certificates.authority.certificate;

const request = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n';

let http: HttpServer;
let port: number;
let answer: () => void;
let failures: (string | undefined)[];
let dialed: RawConnection[];

/** The default handshake timeout is longer than any test. */
async function serve(handshakeTimeout = 600_000): Promise<void> {
  failures = [];
  dialed = [];
  const late = new Promise<void>((resolve) => (answer = resolve));
  const app = {
    fetch: async () => {
      await late;
      return new Response('answered');
    },
  };
  const tls = {
    context: { cert: certificate, key, ca },
    onRenewed: () => undefined,
    handshakeFailed: ({ code }: NodeJS.ErrnoException) => failures.push(code),
  };
  const limiter = new ConnectionLimiter({ max: 2, closing: () => undefined });
  const limits = { handshakeTimeout };
  http = new HttpServer({ app: app as unknown as HttpApp, log, limiter, tls, limits, upgrade: () => undefined });
  await new Promise<void>((resolve) => http.server.listen(0, '127.0.0.1', resolve));
  port = (http.server.address() as AddressInfo).port;
}

afterEach(() => {
  for (const { socket } of dialed) socket.destroy();
  http.server.close();
});

function dial(tls?: { ca: string }): RawConnection {
  const connection = new RawConnection(port, tls);
  dialed.push(connection);
  return connection;
}

async function ask(): Promise<RawConnection> {
  const connection = dial({ ca });
  await connection.write(request);
  return connection;
}

it('at the connection limit, the TLS server evicts a connection without a handshake, and keeps those with requests', async () => {
  await serve();
  const asking = await ask();
  await eventually(() => http.requests === 1);
  const silent = dial();
  await new Promise((resolve) => http.server.once('connection', resolve));
  // The server runs in this process, so the silent connection's grace period is certainly over after this wait.
  await new Promise((resolve) => setTimeout(resolve, 100));
  const next = await ask();
  await eventually(() => silent.closed && http.requests === 2);
  answer();
  await eventually(() => [asking, next].every(({ text }) => text.includes('answered')));
  await ask();
  await eventually(() => asking.closed);
  expect(next.closed).toBe(false);
});

it('the TLS server answers plain HTTP with TLS_REQUIRED, and closes a connection that sends garbage', async () => {
  await serve();
  const plain = dial();
  await plain.write(request);
  const noise = dial();
  await noise.write('x'.repeat(100));
  await eventually(() => plain.closed && noise.closed);
  expect(plain.text).toMatch(/^HTTP\/1\.1 400 .*"code":"TLS_REQUIRED".*https:\/\//s);
  expect([noise.text.includes('HTTP'), failures[0], failures.length]).toEqual([false, 'ERR_SSL_HTTP_REQUEST', 2]);
});

it('the TLS server closes a silent connection after the handshake timeout', async () => {
  await serve(100);
  const silent = dial();
  await eventually(() => silent.closed);
  expect(failures).toEqual(['ERR_TLS_HANDSHAKE_TIMEOUT']);
});
