/** One request to the HTTP API of a node, whose answer is JSON or nothing. */
import { type IncomingHttpHeaders, request as requestPlain } from 'node:http';
import { request as requestTls } from 'node:https';
import { text } from 'node:stream/consumers';
import type { SecureContextOptions } from 'node:tls';
import { splitAddress } from '../config/listen-address.ts';

export interface NodeRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: object | undefined;
  /** The TLS options, if the node speaks TLS. */
  readonly tls?: SecureContextOptions | undefined;
  /** Default: ten seconds. */
  readonly withinMs?: number | undefined;
}

export interface NodeAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The parsed JSON; undefined if the answer has no body. */
  readonly body: unknown;
}

/** Rejects if the node does not answer in time, or not in JSON. */
export function askNode(
  address: string,
  { method, path, headers, body, tls, withinMs = 10_000 }: NodeRequest,
): Promise<NodeAnswer> {
  const { host, port } = splitAddress(address);
  const options = {
    ...{ host, port, method, path, agent: false, ...tls, rejectUnauthorized: true },
    ...{ headers: { 'content-type': 'application/json', ...headers }, signal: AbortSignal.timeout(withinMs) },
  };
  return new Promise((resolve, reject) => {
    (tls === undefined ? requestPlain : requestTls)(options, (response) => {
      const { statusCode: status = 0, headers: answered } = response;
      text(response)
        .then((said) => resolve({ status, headers: answered, body: said === '' ? undefined : JSON.parse(said) }))
        .catch(reject);
    })
      // If a name has several addresses, Node.js reports one error for all of them, without a message.
      .on('error', (error) => reject(error instanceof AggregateError ? (error.errors[0] as Error) : error))
      .end(body && JSON.stringify(body));
  });
}
