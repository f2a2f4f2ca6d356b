/**
 * Warns before the credentials of clients expire. A node knows all tokens from the topology, and the certificates that
 * clients have shown to it since its start. `CredentialWatch` warns of the node's own certificate.
 */
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { RecurringFaults } from '@kv/cluster-node/internal';
import type { AccessEntry } from '@kv/wire';

export interface ClientCredential {
  readonly kind: 'token' | 'client-certificate';
  readonly name: string;
  /** Only tokens have an id. */
  readonly id?: string;
  /** In milliseconds since 1970, like `expiresMs`. */
  readonly createdMs: number;
  readonly expiresMs: number;
}

export interface ExpiryWatchDependencies {
  /** The tokens that are valid now. */
  readonly tokens: () => readonly AccessEntry[];
  readonly faults: Pick<RecurringFaults, 'report'>;
  readonly everyMs?: number;
}

const defaultEveryMs = 2000;
/** The warning begins this long before the expiry, or in the last third of a shorter lifetime. The Prometheus alert uses the same rule. */
const soonMs = 30 * 86_400_000;
/** Each certificate is a series in the metrics. Beyond this number, the least recently presented certificate is forgotten. */
const maxCertificates = 256;

export class ExpiryWatch {
  readonly #dependencies: ExpiryWatchDependencies;
  readonly #timer: NodeJS.Timeout;
  /** The latest certificate of each client, by name, so that a renewal ends the warning. */
  readonly #certificates = new Map<string, ClientCredential>();

  constructor(dependencies: ExpiryWatchDependencies) {
    this.#dependencies = dependencies;
    this.#timer = setInterval(() => this.#remind(), dependencies.everyMs ?? defaultEveryMs).unref();
  }

  /** The valid credentials that have an expiry, except tokens that have a successor. */
  get credentials(): ClientCredential[] {
    const certificates = [...this.#certificates.values()].filter(({ expiresMs }) => expiresMs > Date.now());
    return [...unreplaced(this.#dependencies.tokens()), ...certificates];
  }

  /** The {@link credentials} that expire soon. */
  get expiring(): ClientCredential[] {
    const nowMs = Date.now();
    return this.credentials.filter(
      ({ createdMs, expiresMs }) => expiresMs - nowMs < Math.min(soonMs, (expiresMs - createdMs) / 3),
    );
  }

  /** Records the certificate of an authenticated client, with the earliest expiry in its chain. */
  noteCertificate(name: string, socket: Pick<TLSSocket, 'getPeerCertificate'>): void {
    const chain = new Set<DetailedPeerCertificate>([socket.getPeerCertificate(true)]);
    // A root is its own issuer.
    for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
    // A certificate from `kv certificate` never outlives its authority. If both expire together, use the authority's longer lifetime.
    const first = [...chain]
      .map((link) => ({ createdMs: Date.parse(link.valid_from), expiresMs: Date.parse(link.valid_to) }))
      .reduce((a, b) => (b.expiresMs <= a.expiresMs ? b : a));
    const known = this.#certificates;
    known.delete(name);
    known.set(name, { kind: 'client-certificate', name, ...first });
    if (known.size > maxCertificates) known.delete(known.keys().next().value as string);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #remind(): void {
    for (const { kind, name, id, expiresMs } of this.expiring) {
      const named = id === undefined ? { holder: name } : { token: id, holder: name };
      this.#dependencies.faults.report(`${kind}-expires`, { ...named, expires: new Date(expiresMs).toISOString() });
    }
  }
}

/** A token needs no warning if another one with the same name and rights outlives it, as after a rotation. */
function unreplaced(tokens: readonly AccessEntry[]): ClientCredential[] {
  if (tokens.every(({ expiresMs }) => expiresMs === undefined)) return [];
  const last = new Map<string, ClientCredential>();
  for (const { id, name, createdMs, expiresMs = Infinity, admin, metrics, grants } of tokens) {
    const rights = grants.map(({ verbs, keyspace, prefix }) => [verbs, keyspace, prefix]);
    const purpose = JSON.stringify([name, admin, metrics, rights]);
    if (expiresMs > (last.get(purpose)?.expiresMs ?? 0))
      last.set(purpose, { kind: 'token', name, id, createdMs, expiresMs });
  }
  return [...last.values()].filter(({ expiresMs }) => expiresMs < Infinity);
}
