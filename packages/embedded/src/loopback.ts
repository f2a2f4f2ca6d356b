/** Lets other programs of this machine reach a store in a folder. */
import { join } from 'node:path';
import type { Log, MemberConfig } from '@kv/cluster-node';
import { writeServedAddress } from '@kv/member-host/internal';
import type { LoopbackFront } from '@kv/node/loopback';
import type { EmbeddedCluster } from './embedded-cluster.ts';
import { EmbeddedError } from './errors.ts';
import type { Serving } from './host.ts';

const defaultPort = 7400;

const log: Log = {
  info: () => undefined,
  warn: () => undefined,
  error: (event, fields) => process.emitWarning(`${event}: ${String(fields?.['error'])}`, { code: 'KV_SERVE_FAILED' }),
};

export class Loopback {
  readonly #cluster: EmbeddedCluster;
  readonly #folder: string;
  #front: Promise<LoopbackFront> | undefined;

  constructor(cluster: EmbeddedCluster, folder: string) {
    this.#cluster = cluster;
    this.#folder = folder;
  }

  /** A repeated call returns the same address, because a reloaded module makes it again. @throws EmbeddedError SERVE_FAILED */
  async serve(port: number | undefined): Promise<Serving> {
    this.#front ??= this.#listen(port ?? defaultPort).catch((cause: NodeJS.ErrnoException) => {
      this.#front = undefined;
      const isTaken = cause.code === 'EADDRINUSE';
      const reason = isTaken
        ? `port ${port ?? defaultPort} is taken: choose another, or 0 for a free one`
        : cause.message;
      throw new EmbeddedError('SERVE_FAILED', `cannot serve ${this.#folder}: ${reason}`, { cause });
    });
    const { address } = await this.#front;
    if (port && !address.endsWith(`:${port}`)) {
      throw new EmbeddedError('SERVE_FAILED', `${this.#folder} is served at ${address} already`);
    }
    return { url: `kv://${address}`, dashboard: `http://${address}/ui/` };
  }

  async close(): Promise<void> {
    const front = await this.#front?.catch(() => undefined);
    if (front === undefined) return;
    await front.close();
    writeServedAddress(this.#folder, undefined);
  }

  async #listen(port: number): Promise<LoopbackFront> {
    const cluster = this.#cluster;
    const config = cluster.members[0] as MemberConfig;
    if (await cluster.whileRunning(async ({ access }) => access.entries.length > 0)) {
      throw new Error('the store has access tokens, which serve() does not check: use kv start');
    }
    const { serveOnLoopback } = await import('@kv/node/loopback');
    const data = join(this.#folder, config.name);
    const front = await serveOnLoopback({ port, data, log, member: () => cluster.running(config.id) });
    try {
      cluster.onChange = () => front.follow();
      await cluster.moveTo(config, front.address);
      writeServedAddress(this.#folder, front.address);
      return front;
    } catch (error) {
      cluster.onChange = undefined;
      await front.close();
      throw error;
    }
  }
}
