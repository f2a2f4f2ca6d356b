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
    return new Problem('HEADER_TOO_LARGE', `a request must have at most ${maxHeaders} headers`);
  }
  if (headers.host === undefined && httpVersion === '1.1') {
    return new Problem('INVALID_TARGET', 'an HTTP/1.1 request must have a Host header');
  }
  if (headers.expect === undefined || /\b100-continue\b/i.test(headers.expect)) return undefined;
  return new Problem('EXPECTATION_FAILED', 'the Expect header must be 100-continue');
}

/** The listener for the `connect` event. A node is not a proxy. */
export function refuseTunnel(_incoming: IncomingMessage, socket: Duplex): void {
  socket.on('error', () => undefined);
  writeProblem(socket, new Problem('METHOD_NOT_ALLOWED', 'CONNECT is not supported: a node is not a proxy'));
}

/** The listener for the `clientError` event: the bytes are not a valid request. */
export function refuseUnreadable(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) socket.destroy();
  else writeProblem(socket, problemOf(error.code));
}

function problemOf(code: string | undefined): Problem {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return new Problem('HEADER_TOO_LARGE', 'the request line and headers must not exceed 64 KiB');
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return new Problem('REQUEST_TIMEOUT', 'the headers must arrive within 10 s, and the whole request within 30 s');
    default:
      return new Problem('INVALID_TARGET', 'the request is not valid HTTP/1.1');
  }
}
