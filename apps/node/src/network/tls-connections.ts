/** Connection handling that the TLS servers of all protocols share. */
import type { Socket } from 'node:net';
import type { SecureContextOptions, Server, TlsOptions } from 'node:tls';
import type { ConnectionLimiter } from './connection-limiter.ts';

export interface ServerTls {
  readonly context: SecureContextOptions;
  /** Adds a listener for renewed certificates. */
  onRenewed(renewed: (context: SecureContextOptions) => void): void;
  handshakeFailed(error: NodeJS.ErrnoException, address: string | undefined): void;
}

/**
 * Returns the server's TLS options. The handshake accepts any client, so that one without a valid certificate gets an explanatory error.
 */
export function tlsOptionsOf({ context }: ServerTls): TlsOptions {
  return { ...context, requestCert: true, rejectUnauthorized: false };
}

/**
 * Keeps the server's certificate current, and its connections within the limits. After the handshake, the limiter tracks
 * the TLS socket, on which the requests arrive.
 * @param failed gets the raw socket of a failed handshake, before it is closed
 */
export function superviseTls(
  server: Server,
  tls: ServerTls,
  limiter: Pick<ConnectionLimiter, 'admit' | 'replace'>,
  failed?: (error: NodeJS.ErrnoException, raw: Socket) => void,
): void {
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
  // This listener must run first: Node's HTTPS server then reports a malformed request, whose answer could not be encrypted.
  server.prependListener('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
    const before = greeting.get(endOf(socket));
    tls.handshakeFailed(error, socket.remoteAddress);
    if (before !== undefined) failed?.(error, before);
    socket.destroy();
  });
}

function endOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
