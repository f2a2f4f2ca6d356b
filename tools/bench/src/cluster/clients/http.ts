/** A client of one HTTP server. It stores the records that wrk then reads. */
import type { Caller, Client } from './client.ts';

export function keyPath(key: string): string {
  return `/v1/keyspaces/default/keys/${key}`;
}

export class HttpClient implements Client {
  readonly options: string = 'one process with one route, values in a Map, no copies and no disk';
  readonly #origin: string;

  constructor([address]: readonly string[]) {
    this.#origin = `http://${address}`;
  }

  async put(_caller: Caller, key: string, value: Buffer): Promise<void> {
    const { ok, status } = await fetch(this.#origin + keyPath(key), { method: 'PUT', body: value });
    if (!ok) throw new Error(`the put of ${key} was answered with ${status}`);
  }

  async get(_caller: Caller, key: string): Promise<Uint8Array | undefined> {
    const response = await fetch(this.#origin + keyPath(key));
    const value = new Uint8Array(await response.arrayBuffer());
    return response.ok ? value : undefined;
  }

  async close(): Promise<void> {}
}
