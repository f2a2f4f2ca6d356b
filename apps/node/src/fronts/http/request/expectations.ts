/**
 * `Expect: 100-continue` (RFC 9110 §10.1.1): the client waits for `100` before it sends its body. The node sends that
 * only when it reads the body, so a request that is refused for its headers or as `BUSY` never sends one. Node closes
 * the connection after such an answer, because the start of the next request is then unknown.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';

const waiting = new WeakMap<IncomingMessage, ServerResponse>();

/** Defers the `100 Continue` until {@link askForBody} is called. */
export function holdBack(incoming: IncomingMessage, outgoing: ServerResponse): void {
  if (hasBody(incoming)) waiting.set(incoming, outgoing);
  else outgoing.writeContinue();
}

/** Sends the deferred `100 Continue`, if there is one. */
export function askForBody(incoming: IncomingMessage): void {
  waiting.get(incoming)?.writeContinue();
  waiting.delete(incoming);
}

/** A request without a body can continue at once. */
function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0;
}
