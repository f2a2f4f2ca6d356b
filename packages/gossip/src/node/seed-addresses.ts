import { isIP } from 'node:net';
import { type Endpoint, formatEndpoint, isLoopback, isUnspecified, obstacleBetween } from './addresses.ts';

interface SeedAddressesParts {
  /** The IP address that the member listens on. */
  readonly ownIp: string;
  readonly ownPort: number;
  readonly lookUp: (host: string, family: number) => Promise<string[]>;
  readonly onChange: () => void;
  readonly onFailure: (message: string) => void;
}

/** The addresses of the seeds. Each name is looked up on its own, and keeps its last addresses if a lookup fails. */
export class SeedAddresses {
  readonly #parts: SeedAddressesParts;
  readonly #addresses: Map<Endpoint, readonly string[]>;
  readonly #pending = new Set<Endpoint>();

  constructor(seeds: readonly Endpoint[], parts: SeedAddressesParts) {
    this.#parts = parts;
    this.#addresses = new Map(seeds.map((seed) => [seed, isIP(seed.host) === 0 ? [] : [formatEndpoint(seed)]]));
  }

  get all(): string[] {
    return [...new Set([...this.#addresses.values()].flat())];
  }

  /** Resolves the seed names again, except names whose previous lookup is still running. */
  async refresh(): Promise<void> {
    const names = [...this.#addresses.keys()].filter((seed) => isIP(seed.host) === 0 && !this.#pending.has(seed));
    await Promise.all(names.map((seed) => this.#lookUp(seed)));
  }

  async #lookUp(seed: Endpoint): Promise<void> {
    const { ownIp, ownPort, lookUp, onChange, onFailure } = this.#parts;
    this.#pending.add(seed);
    const found = await lookUp(seed.host, isIP(ownIp)).catch((error: Error) => error);
    this.#pending.delete(seed);
    const usable = Array.isArray(found) ? found.filter((ip) => obstacleBetween(ownIp, ip) === undefined) : [];
    if (usable.length === 0) {
      const reason = Array.isArray(found) ? found[0] && obstacleBetween(ownIp, found[0]) : found.message;
      return onFailure(`the seed ${formatEndpoint(seed)} cannot be reached: ${reason ?? 'it has no address'}`);
    }
    // The machine's own name may resolve to a loopback address. Skip such a seed: it is this member under an address that it does not
    // announce.
    const isOwn = (ip: string): boolean => seed.port === ownPort && isUnspecified(ownIp) && isLoopback(ip);
    this.#addresses.set(
      seed,
      usable.filter((ip) => !isOwn(ip)).map((host) => formatEndpoint({ host, port: seed.port })),
    );
    onChange();
  }
}
