/**
 * Refuses requests before they reach a route. Node's HTTP server would answer them with a bare status, or drop surplus
 * headers, which may hold the condition of a write. Here they get problem details.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { Problem } from '../../base/problem-details.ts';
import { writeProblem } from '../../network/upgrade.ts';

export const maxHeaders = 128;

/** Returns the reason to refuse a parsed request, or undefined. */
export function refusalOf({ headers, rawHeaders, httpVersion }: IncomingMessage): Problem | undefined {
  if (rawHeaders.length > 2 * maxHeaders) {
    return new Problem('HEADER_TOO_LARGE', `a request has at most ${maxHeaders} headers`);
  }
  if (headers.host === undefined && httpVersion === '1.1') {
    return new Problem('INVALID_TARGET', 'a request of HTTP/1.1 has a Host header');
  }
  if (headers.expect === undefined || /\b100-continue\b/i.test(headers.expect)) return undefined;
  return new Problem('EXPECTATION_FAILED', 'a request can expect 100-continue, and nothing else');
}

/** The listener for the `connect` event. A node is not a proxy. */
export function refuseTunnel(_incoming: IncomingMessage, socket: Duplex): void {
  socket.on('error', () => undefined);
  writeProblem(socket, new Problem('METHOD_NOT_ALLOWED', 'a node opens no connections for others'));
}

/** The listener for the `clientError` event: the bytes are not a valid request. */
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
