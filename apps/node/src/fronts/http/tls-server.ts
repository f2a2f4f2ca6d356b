/**
 * Creates the HTTPS server. After the handshake, the connection limiter tracks the TLS socket, on which the requests
 * arrive.
 */
import { createServer, type Server, type ServerOptions } from 'node:https';
import type { Socket } from 'node:net';
import { Problem } from '../../base/problem-details.ts';
import type { ConnectionLimiter } from '../../network/connection-limiter.ts';
import { writeProblem } from '../../network/upgrade.ts';
import type { ServerTls } from '../../security/gate.ts';

export function createTlsServer(
  options: ServerOptions,
  tls: ServerTls,
  limiter: Pick<ConnectionLimiter, 'admit' | 'replace'>,
): Server {
  // A client without an accepted certificate gets an HTTP answer that says so, not a failed handshake.
  const asking = { requestCert: true, rejectUnauthorized: false };
  const server = createServer({ ...options, ...tls.context, ...asking });
  tls.onRenewed((context) => server.setSecureContext(context));
  /** Connections in their handshake, by remote address and port: the raw socket and the TLS socket share those. */
  const greeting = new Map<string, Socket>();
  server.on('connection', (socket: Socket) => {
    const end = endOf(socket);
    greeting.set(end, socket);
    socket.once('close', () => greeting.get(end) === socket && greeting.delete(end));
    limiter.admit(socket);
  });
  server.on('secureConnection', (socket) => {
    const before = greeting.get(endOf(socket));
    greeting.delete(endOf(socket));
    if (before !== undefined) limiter.replace(before, socket);
  });
  // This listener must run first: Node then reports a malformed request, whose answer could not be encrypted.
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
