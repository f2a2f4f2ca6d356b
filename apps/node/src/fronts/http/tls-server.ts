/** Node's HTTPS server, as the rest of a node needs it: every connection is known by the socket that its requests come on. */
import { createServer, type Server, type ServerOptions } from 'node:https';
import type { Socket } from 'node:net';
import { Problem } from '../../base/problem-details.ts';
import type { ConnectionRoom } from '../../network/connection-limiter.ts';
import { writeProblem } from '../../network/upgrade.ts';
import type { ServerTls } from '../../security/gate.ts';

export function createTlsServer(
  options: ServerOptions,
  tls: ServerTls,
  room: Pick<ConnectionRoom, 'admit' | 'replace'>,
): Server {
  // A client without an accepted certificate gets an HTTP answer that says so, not a failed handshake.
  const asking = { requestCert: true, rejectUnauthorized: false };
  const server = createServer({ ...options, ...tls.context, ...asking });
  tls.onRenewed((context) => server.setSecureContext(context));
  /** Connections before the end of their handshake, by the address of the other end: Node tells it of both sockets. */
  const greeting = new Map<string, Socket>();
  server.on('connection', (socket: Socket) => {
    const end = endOf(socket);
    greeting.set(end, socket);
    socket.once('close', () => greeting.get(end) === socket && greeting.delete(end));
    room.admit(socket);
  });
  server.on('secureConnection', (socket) => {
    const before = greeting.get(endOf(socket));
    greeting.delete(endOf(socket));
    if (before !== undefined) room.replace(before, socket);
  });
  // First of all: Node goes on to report it as a request that cannot be read, to which no answer could be encrypted.
  server.prependListener('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
    const before = greeting.get(endOf(socket));
    tls.handshakeFailed(error, socket.remoteAddress);
    if (error.code === 'ERR_SSL_HTTP_REQUEST' && before !== undefined) writeProblem(before, notEncrypted);
    socket.destroy();
  });
  return server;
}

const notEncrypted = new Problem('TLS_REQUIRED', 'this node speaks TLS only: write https:// in place of http://');

function endOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
