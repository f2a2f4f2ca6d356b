import { isIP } from 'node:net';
import { GossipError } from '../api/errors.ts';
import { invalid, requireText } from '../api/gossiper-options.ts';
import { gossipLimits } from '../messages/gossip-limits.ts';
import { type Endpoint, isUnspecified, parseEndpoint } from './addresses.ts';
import { encodeMetadata } from './announcement.ts';

export interface UdpMemberOptions<Metadata = unknown> {
  /** 1 to 64 bytes. Two running members must not have the same id. Default: the member's address. */
  readonly id?: string | undefined;
  /** The IP address or name to listen on. `0.0.0.0` and `::` mean all interfaces. Default `127.0.0.1`. */
  readonly host?: string | undefined;
  /** The UDP port to listen on. Default 0: any free port. */
  readonly port?: number | undefined;
  /**
   * Where the others reach this member, as `host` or `host:port`. Default: where it listens. If that is on all interfaces,
   * the default is the machine's only external address.
   */
  readonly advertise?: string | undefined;
  /** Members to join, each as `host:port` or `[IPv6]:port`. A name stands for all of its addresses. Default none. */
  readonly seeds?: readonly string[] | undefined;
  /** Any value of up to 200 bytes as JSON, which the other members see. */
  readonly metadata?: Metadata | undefined;
  /**
   * At least 16 random bytes that all members share. The secret encrypts and authenticates each datagram. It is required unless
   * `host` is a loopback address. `false` admits everybody who reaches the port.
   */
  readonly secret?: string | Uint8Array | false | undefined;
  /** Datagrams of any other cluster are refused; 1 to 64 bytes. Default `default`. */
  readonly clusterId?: string | undefined;
  /** Milliseconds between two rounds; default 1000. A failure is noticed after about six rounds. Give all members the same value. */
  readonly heartbeatIntervalMs?: number | undefined;
}

/** The options with their defaults. */
export interface MemberSettings {
  readonly id: string | undefined;
  readonly host: string;
  readonly port: number;
  /** Port 0 here means the port that the member listens on. */
  readonly advertise: Endpoint | undefined;
  readonly seeds: readonly Endpoint[];
  /** The metadata as encoded by {@link encodeMetadata}. */
  readonly metadata: string;
  readonly secret: Buffer | false | undefined;
  readonly clusterId: string;
  readonly heartbeatIntervalMs: number;
}

const minSecretBytes = 16;

/** @throws GossipError `INVALID_OPTION` */
export function resolveMemberOptions(options: UdpMemberOptions): MemberSettings {
  if (typeof options !== 'object' || options === null) {
    throw new GossipError('INVALID_OPTION', 'the options of startMember must be an object');
  }
  const { id, host = '127.0.0.1', port = 0, clusterId = 'default', heartbeatIntervalMs = 1000 } = options;
  if (id !== undefined) requireText('id', id, gossipLimits.idBytes);
  requireText('clusterId', clusterId, gossipLimits.idBytes);
  if (typeof host !== 'string' || host === '') throw invalid('host', 'an IP address or a name', host);
  if (!Number.isInteger(port) || port < 0 || port > 65_535) throw invalid('port', 'an integer from 0 to 65535', port);
  if (!Number.isFinite(heartbeatIntervalMs) || heartbeatIntervalMs < 10 || heartbeatIntervalMs > 3_600_000) {
    throw invalid('heartbeatIntervalMs', 'a number from 10 to 3600000', heartbeatIntervalMs);
  }
  const settings: MemberSettings = {
    id,
    host,
    port,
    advertise: options.advertise === undefined ? undefined : readAdvertise(options.advertise),
    seeds: readSeeds(options.seeds ?? []),
    metadata: encodeMetadata(options.metadata, 'INVALID_OPTION'),
    secret: options.secret === undefined || options.secret === false ? options.secret : readSecret(options.secret),
    clusterId,
    heartbeatIntervalMs,
  };
  // Unknown options are rejected, because a misspelt `secret` would leave the member unprotected.
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(settings, name));
  if (unknown !== undefined) {
    throw new GossipError(
      'INVALID_OPTION',
      `option ${unknown} is unknown: the name must be one of ${Object.keys(settings).join(', ')}`,
    );
  }
  return settings;
}

function readAdvertise(text: string): Endpoint {
  const endpoint = parseEndpoint(text, 0);
  if (endpoint === undefined || (isIP(endpoint.host) !== 0 && isUnspecified(endpoint.host))) {
    throw invalid('advertise', 'the host or host:port at which the others reach this member', text);
  }
  return endpoint;
}

function readSeeds(seeds: unknown): Endpoint[] {
  if (!Array.isArray(seeds)) throw invalid('seeds', 'an array', seeds);
  return seeds.map((seed) => {
    const endpoint = parseEndpoint(seed);
    if (endpoint === undefined) throw invalid('seeds', 'host:port or [IPv6]:port', seed);
    return endpoint;
  });
}

/** The error never quotes the secret. */
function readSecret(secret: string | Uint8Array): Buffer {
  const bytes = typeof secret === 'string' || ArrayBuffer.isView(secret) ? Buffer.from(secret) : undefined;
  if (bytes === undefined || bytes.length < minSecretBytes) {
    throw new GossipError(
      'INVALID_OPTION',
      `option secret must be text or a Uint8Array of at least ${minSecretBytes} bytes`,
    );
  }
  return bytes;
}
