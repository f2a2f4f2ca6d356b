/**
 * Looks up host names for the client, for nodes and for the command, so that slow or dead DNS does not keep them from hosts that have
 * not moved. It uses the system's resolver, which knows `/etc/hosts` and search domains.
 *
 * DNS stays the authority, but the cached addresses may be those of a cluster that has lost the name and still runs. A caller that
 * checks the cluster id may use them as soon as a lookup is slow. Any other caller first gives the lookup more time, with `refresh`.
 * Sockets still get the name, so certificates are checked against it.
 */
import dns, { type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { clearTimeout, monotonicMs, setTimeout } from './real-time.ts';

/** `resolve` reuses a result for this long without a new lookup. */
export const freshMs = 1000;
/** A lookup that takes longer goes on in the background, and connections use the cached addresses meanwhile. */
const slowAfterMs = 250;
/**
 * Limits concurrent lookups. Each blocks a thread of libuv's pool and cannot be cancelled, and a node needs the other threads for disk I/O.
 */
const maxRunningLookups = 4;
const maxNames = 10_000;

type Addresses = readonly LookupAddress[];

export interface DnsPorts {
  /** Rejects with the code `ENOTFOUND` if the name does not exist. Otherwise it returns at least one address. */
  lookup(host: string): Promise<Addresses>;
  monotonicMs(): number;
  /** Returns a function that cancels the timer. */
  setTimer(delayMs: number, run: () => void): () => void;
}

interface Lookup {
  readonly result: Promise<Addresses>;
  /** Resolves when the lookup has ended, or has taken {@link slowAfterMs}. */
  readonly endedOrSlow: Promise<void>;
  endedAt: number | undefined;
}

interface Entry {
  /** The last answer. It does not expire, but it is dropped when DNS says that the name does not exist. */
  addresses: Addresses | undefined;
  latest: Lookup | undefined;
}

export class DnsCache {
  readonly #ports: DnsPorts;
  /** The entries by host name. The least recently used name comes first. */
  readonly #entries = new Map<string, Entry>();
  /** Lookups that wait for a running lookup to end. */
  readonly #queue: (() => void)[] = [];
  #running = 0;

  constructor(ports: DnsPorts) {
    this.#ports = ports;
  }

  /**
   * Rejects with the resolver's error, if no address is cached.
   * @param moved called if cached addresses were returned, and the lookup then finds none of them
   */
  async resolve(host: string, moved?: () => void): Promise<Addresses> {
    const family = isIP(host);
    if (family !== 0) return [{ address: host, family }];
    const entry = this.#entryOf(host);
    const { result, endedOrSlow } = this.#currentLookup(host, entry, freshMs);
    await endedOrSlow;
    const cached = entry.addresses;
    if (cached === undefined) return result;
    const isCached = ({ address }: LookupAddress): boolean => cached.some((each) => each.address === address);
    const compare = (found: Addresses): void => (found.some(isCached) ? undefined : moved?.());
    if (moved !== undefined) result.then(compare, () => undefined);
    return cached;
  }

  /**
   * Keeps the next {@link resolve} from returning an outdated answer. Resolves when a lookup has ended, or after `withinMs`, and never
   * rejects. Returns undefined if no address is cached, because `resolve` then waits anyway.
   * @param reuseMs a lookup that has ended less than this long ago is enough
   */
  refresh(host: string, withinMs: number, reuseMs = 0): Promise<void> | undefined {
    const entry = this.#entries.get(host);
    if (entry?.addresses === undefined) return undefined;
    return this.#untilEnded(this.#currentLookup(host, entry, reuseMs).result, withinMs);
  }

  #entryOf(host: string): Entry {
    const entry = this.#entries.get(host) ?? { addresses: undefined, latest: undefined };
    this.#entries.delete(host);
    this.#entries.set(host, entry);
    const [oldest = ''] = this.#entries.keys();
    if (this.#entries.size > maxNames) this.#entries.delete(oldest);
    return entry;
  }

  /** Returns the lookup that runs or has ended within `reuseMs`, or else starts one. */
  #currentLookup(host: string, entry: Entry, reuseMs: number): Lookup {
    const { latest } = entry;
    const now = this.#ports.monotonicMs();
    if (latest !== undefined && (latest.endedAt === undefined || now - latest.endedAt < reuseMs)) return latest;
    const result = this.#lookUp(host, entry).finally(() => (lookup.endedAt = this.#ports.monotonicMs()));
    const lookup: Lookup = { result, endedOrSlow: this.#untilEnded(result, slowAfterMs), endedAt: undefined };
    entry.latest = lookup;
    return lookup;
  }

  #untilEnded(result: Promise<Addresses>, withinMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#ports.setTimer(withinMs, resolve);
      const end = (): void => {
        cancel();
        resolve();
      };
      result.then(end, end);
    });
  }

  async #lookUp(host: string, entry: Entry): Promise<Addresses> {
    if (this.#running < maxRunningLookups) this.#running += 1;
    else await new Promise<void>((start) => this.#queue.push(start));
    try {
      entry.addresses = await this.#ports.lookup(host);
      return entry.addresses;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') entry.addresses = undefined;
      throw error;
    } finally {
      const startNext = this.#queue.shift();
      if (startNext === undefined) this.#running -= 1;
      else startNext();
    }
  }
}

/** The cache of this process. */
export const dnsCache: DnsCache = new DnsCache({
  lookup: (host) =>
    new Promise((resolve, reject) => {
      // Pass ADDRCONFIG as `net.connect` does, except for localhost: on a machine with only IPv6, that hint would drop 127.0.0.1 from the
      // result.
      const hints = process.platform === 'win32' || /(^|\.)localhost\.?$/i.test(host) ? 0 : dns.ADDRCONFIG;
      dns.lookup(host, { all: true, hints }, (error, addresses) => (error ? reject(error) : resolve(addresses)));
    }),
  monotonicMs,
  setTimer(delayMs, run) {
    const timer = setTimeout(run, delayMs);
    return () => clearTimeout(timer);
  },
});

/** Makes the option `lookup` of a socket or an HTTP request. */
export function lookupWith(resolve: (host: string) => Promise<Addresses>): LookupFunction {
  return (host, { all }, done) => {
    resolve(host).then(
      (addresses) =>
        all === true ? done(null, [...addresses]) : done(null, addresses[0]?.address ?? '', addresses[0]?.family),
      (error: NodeJS.ErrnoException) => done(error, []),
    );
  };
}

/** The option `lookup` that uses {@link dnsCache}. */
export const cachedLookup: LookupFunction = lookupWith((host) => dnsCache.resolve(host));
