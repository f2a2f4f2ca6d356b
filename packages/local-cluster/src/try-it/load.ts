/** The demo load of "Try it": one client reads and writes small values in a keyspace of its own, at a steady rate. */
import { randomInt } from 'node:crypto';
import type { NodesByCentre } from '../cluster/data-centres.ts';

export interface LoadState {
  readonly isRunning: boolean;
  readonly keyspace: string;
  /** Requests since the load was last started. */
  readonly succeeded: number;
  readonly failed: number;
}

const keyspace = 'try-it';
const keyCount = 5000;
const replicasPerCentre = 3;
const tickMs = 20;
const requestsPerTick = 4;
/** A cluster that is too slow gets fewer requests, and not a growing queue. */
const maxInFlight = 64;
/** The load ends by itself, in case its page was closed. */
const longestRunMs = 15 * 60_000;
const ttlMs = 60 * 60_000;

const names = ['Ada', 'Alan', 'Barbara', 'Edsger', 'Grace', 'Leslie', 'Lynn', 'Radia'];
const cities = ['Berlin', 'Lagos', 'Lima', 'Osaka', 'Oslo', 'Pune', 'Toronto'];

export class DemoLoad {
  #counts = { succeeded: 0, failed: 0 };
  #run: AbortController | undefined;

  get state(): LoadState {
    return { isRunning: this.#run !== undefined, keyspace, ...this.#counts };
  }

  /** Resolves when the load runs. @throws KvError if no node answers, or the keyspace cannot be created */
  async start(addresses: readonly string[], centres: NodesByCentre = {}): Promise<void> {
    if (this.#run !== undefined) return;
    const run = (this.#run = new AbortController());
    this.#counts = { succeeded: 0, failed: 0 };
    try {
      await this.#send(addresses, centres, run.signal);
    } catch (error) {
      if (run.signal.aborted) return;
      this.stop();
      throw error;
    }
  }

  stop(): void {
    this.#run?.abort();
    this.#run = undefined;
  }

  async #send(addresses: readonly string[], centres: NodesByCentre, signal: AbortSignal): Promise<void> {
    // Most starts never need the client.
    const { connect } = await import('@kv/client-sdk');
    const kv = await connect(`kv://${addresses.join(',')}`);
    if (signal.aborted) return kv.close();
    signal.addEventListener('abort', () => void kv.close());
    // It may have been created with fewer nodes, and so with fewer replicas.
    const exists = (await kv.keyspaces.list()).some(({ name }) => name === keyspace);
    if (!exists) await kv.keyspaces.ensure(keyspace, { ttlMs, ...spreadOver(centres) });
    if (signal.aborted) return;
    const users = kv.keyspace(keyspace);
    const counts = this.#counts;
    let inFlight = 0;
    const request = async (): Promise<void> => {
      const id = randomInt(keyCount);
      const key = `user:${String(id).padStart(4, '0')}`;
      inFlight += 1;
      try {
        await (randomInt(5) < 2 ? users.set(key, userOf(id)) : users.get(key));
        counts.succeeded += 1;
      } catch {
        if (!signal.aborted) counts.failed += 1;
      }
      inFlight -= 1;
    };
    const endsAt = performance.now() + longestRunMs;
    const timer = setInterval(() => {
      for (let sent = 0; sent < requestsPerTick && inFlight < maxInFlight; sent += 1) void request();
      if (performance.now() > endsAt) this.stop();
    }, tickMs);
    signal.addEventListener('abort', () => clearInterval(timer));
  }
}

/** With several data centres, each has replicas of its own, and serves without the others. */
function spreadOver(centres: NodesByCentre): object {
  const replicas = Object.entries(centres).map(([name, nodes]) => [name, Math.min(replicasPerCentre, nodes)] as const);
  // A keyspace has at most twelve replicas.
  const fitting = Object.fromEntries(replicas.slice(0, 4));
  return replicas.length < 2 ? {} : { replicas: fitting, readLevel: 'local-quorum', writeLevel: 'local-quorum' };
}

function userOf(id: number): object {
  const [name, city] = [names[id % names.length], cities[id % cities.length]];
  return { id, name, city, points: randomInt(1000), seen: new Date().toISOString() };
}
