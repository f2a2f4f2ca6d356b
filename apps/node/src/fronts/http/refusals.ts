/**
 * Requests that no route gets to see. Node's HTTP server would refuse them by itself, with a status alone, or drop the headers that
 * are too many, and with them the conditions of a write; here they are answered as any other problem.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { Problem } from '../../base/problem-details.ts';
import { writeProblem } from '../../network/upgrade.ts';

export const mostHeaders = 128;

/** Of a request that was read: why it is not served, or undefined if it is. */
export function refusalOf({ headers, rawHeaders, httpVersion }: IncomingMessage): Problem | undefined {
  if (rawHeaders.length > 2 * mostHeaders) {
    return new Problem('HEADER_TOO_LARGE', `a request has at most ${mostHeaders} headers`);
  }
  if (headers.host === undefined && httpVersion === '1.1') {
    return new Problem('INVALID_TARGET', 'a request of HTTP/1.1 has a Host header');
  }
  if (headers.expect === undefined || /\b100-continue\b/i.test(headers.expect)) return undefined;
  return new Problem('EXPECTATION_FAILED', 'a request can expect 100-continue, and nothing else');
}

/** Listens to `connect`: a node is no proxy. */
export function refuseTunnel(_incoming: IncomingMessage, socket: Duplex): void {
  socket.on('error', () => undefined);
  writeProblem(socket, new Problem('METHOD_NOT_ALLOWED', 'a node opens no connections for others'));
}

/** Listens to `clientError`: what came cannot be read as a request. */
export function refuseUnreadable(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) socket.destroy();
  else writeProblem(socket, problemOf(error.code));
}

function problemOf(code: string | undefined): Problem {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return new Problem('HEADER_TOO_LARGE', 'the request line and headers have at most 64 KiB');
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return new Problem(
        'REQUEST_TIMEOUT',
        'headers arrive within 10 s and the whole request within 30 s, or not at all',
      );
    default:
      return new Problem('INVALID_TARGET', 'this is not a request of HTTP/1.1');
  }
}
