/**
 * The starter's HTTP server for "Try it", on a free loopback port. It obeys only the dashboards of its own nodes:
 * a browser always sends the page's origin with a request to another port, and a page cannot forge it.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import { Controls } from './controls.ts';
import { relay, relayedHeaders } from './relay.ts';

export class TryItServer {
  readonly origin: string;
  readonly #server: Server;
  /** The origins of all nodes since the start: a page stays open after its node was removed. */
  readonly #pages = new Set<string>();
  #steered: { readonly cluster: LocalCluster; readonly controls: Controls } | undefined;

  private constructor(server: Server) {
    this.#server = server;
    this.origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    server.on('request', (incoming, outgoing) => void this.#serve(incoming, outgoing));
  }

  /** It listens before the nodes start, because they must know its origin. */
  static async listen(): Promise<TryItServer> {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    return new TryItServer(server);
  }

  /** Until this call the server refuses every request. */
  steer(cluster: LocalCluster, isScaled: boolean): void {
    this.#steered = { cluster, controls: new Controls(cluster, isScaled) };
  }

  close(): void {
    this.#steered?.controls.close();
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    if (this.#steered === undefined) return refuse(outgoing, 503, 'NOT_READY', 'the cluster is starting');
    const { cluster, controls } = this.#steered;
    for (const { address } of cluster.nodes) {
      this.#pages.add(`http://${address}`).add(`http://${address.replace('127.0.0.1', 'localhost')}`);
    }
    const { origin = '', host = '' } = incoming.headers;
    if (!this.#pages.has(origin) || `http://${host}` !== this.origin) {
      return refuse(outgoing, 403, 'ORIGIN_REFUSED', 'only the dashboard of this cluster may send this request');
    }
    outgoing.setHeader('access-control-allow-origin', origin).setHeader('access-control-expose-headers', '*');
    try {
      await route(incoming, outgoing, controls);
    } catch (error) {
      const { code = 'NODE_FAILED', message } = error as NodeJS.ErrnoException;
      refuse(outgoing, 409, code, message);
    }
  }
}

async function route(incoming: IncomingMessage, outgoing: ServerResponse, controls: Controls): Promise<void> {
  const { method, url = '' } = incoming;
  if (method === 'OPTIONS') {
    outgoing.setHeader('access-control-allow-methods', 'GET, PUT, POST, DELETE');
    outgoing.setHeader('access-control-allow-headers', relayedHeaders.join(', ')).writeHead(204).end();
    return;
  }
  if (url.startsWith('/v1/')) {
    const silent = (): void => refuse(outgoing, 502, 'NO_ANSWER', 'no node answered');
    const { running } = controls;
    const node = running.find(({ isDiskHung }) => !isDiskHung) ?? running[0];
    return node === undefined ? silent() : relay(incoming, outgoing, node.address).catch(silent);
  }
  if (method === 'GET' && url === '/state') return send(outgoing, 200, controls.state);
  const pressed = method === 'POST' ? controls.press(url) : undefined;
  if (pressed === undefined) return refuse(outgoing, 404, 'NOT_FOUND', 'there is nothing at this path');
  await pressed;
  send(outgoing, 200, controls.state);
}

function refuse(outgoing: ServerResponse, status: number, code: string, detail: string): void {
  send(outgoing, status, { status, code, detail });
}

function send(outgoing: ServerResponse, status: number, body: object): void {
  outgoing.writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store' });
  outgoing.end(JSON.stringify(body));
}
