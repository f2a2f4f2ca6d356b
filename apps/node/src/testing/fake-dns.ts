/** Replaces the system's resolver for one test, so that no name server is asked. */
import { randomUUID } from 'node:crypto';
import dns, { type LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { onTestFinished, vi } from 'vitest';

type Found = (error: Error | null, addresses: LookupAddress[]) => void;

export class FakeDns {
  /** The host name for this test. It is unique, because the process caches addresses. */
  readonly host = `${randomUUID()}.test`;
  /** Lookups that wait for an answer. */
  readonly waiting: Found[] = [];
  #addresses: readonly string[] | undefined;

  /** Lookups wait until {@link answer} is called. */
  constructor() {
    const real = dns.lookup;
    const lookup = (host: string, options: object, found: Found): void => {
      // A server that listens looks up its IP address too.
      if (isIP(host) !== 0) return real(host, options, found as never);
      this.waiting.push(found);
      if (this.#addresses !== undefined) this.answer(...this.#addresses);
    };
    const spy = vi.spyOn(dns, 'lookup').mockImplementation(lookup as never);
    onTestFinished(() => {
      spy.mockRestore();
      for (const found of this.waiting) found(new Error('the test has ended'), []);
    });
  }

  /** Answers the waiting lookups, and later ones. */
  answer(...addresses: string[]): void {
    this.#addresses = addresses;
    const all = addresses.map((address) => ({ address, family: isIP(address) }));
    for (const found of this.waiting.splice(0)) found(null, all);
  }

  /** Makes later lookups wait until {@link answer} is called. */
  hang(): void {
    this.#addresses = undefined;
  }
}
