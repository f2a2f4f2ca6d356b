/** Raw HTTP for tests: request targets that no URL library normalises, and bodies sent piece by piece. */
import { type Agent, type IncomingHttpHeaders, request } from 'node:http';
import { request as requestTls } from 'node:https';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { ClientTls } from './test-certificates.ts';

export interface RawResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface RawRequest {
  readonly port: number;
  readonly path: string;
  readonly method?: string;
  readonly headers?: Record<string, string>;
  readonly body?: Uint8Array | string;
  /** Default: plain HTTP. */
  readonly tls?: ClientTls;
  /** An agent that reuses connections. Default: each request has its own connection. */
  readonly agent?: Agent;
}

export function send({ port, path, method = 'GET', headers = {}, body, tls, agent }: RawRequest): Promise<RawResponse> {
  return new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port, path, method, headers, agent: agent ?? false };
    const outgoing = (tls === undefined ? request : requestTls)({ ...options, ...tls }, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', () => {
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(chunks) });
      });
    });
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

/** A socket that collects everything that the server sends. */
export class RawConnection {
  readonly socket: Socket;
  #received = Buffer.alloc(0);
  #closed = false;

  constructor(port: number, tls?: ClientTls) {
    const address = { port, host: '127.0.0.1' };
    this.socket = tls === undefined ? connect(address) : connectTls({ ...address, ...tls });
    this.socket.on('data', (chunk: Buffer) => (this.#received = Buffer.concat([this.#received, chunk])));
    this.socket.on('error', () => undefined);
    this.socket.on('close', () => (this.#closed = true));
  }

  get text(): string {
    return this.#received.toString('latin1');
  }

  get bytes(): Buffer {
    return this.#received;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Resolves once the bytes have left this process. */
  write(bytes: Uint8Array | string): Promise<void> {
    return new Promise((resolve) => this.socket.write(bytes, 'latin1', () => resolve()));
  }
}

export function problemOf({ headers, body }: RawResponse): Record<string, unknown> {
  if (headers['content-type'] !== 'application/problem+json') throw new Error(`not a problem: ${body.toString()}`);
  return JSON.parse(body.toString()) as Record<string, unknown>;
}
