/** Addresses as text, and the one that a member announces. */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { NetworkInterfaceInfo } from 'node:os';
import { GossipError } from '../api/errors.ts';

export interface Endpoint {
  /** A name or an IP address, without brackets. */
  readonly host: string;
  readonly port: number;
}

/** Reads `host:port` or `[IPv6]:port`. With a default port, it also reads a host alone. */
export function parseEndpoint(text: unknown, defaultPort?: number): Endpoint | undefined {
  if (typeof text !== 'string') return undefined;
  if (defaultPort !== undefined && isIP(text) !== 0) return { host: text, port: defaultPort };
  const [, ipv6, name, digits] = /^(?:\[(.+)\]|([\w.-]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = ipv6 !== undefined && isIP(ipv6) === 6 ? ipv6 : name;
  if (host === undefined) return undefined;
  if (digits === undefined) return defaultPort === undefined ? undefined : { host, port: defaultPort };
  const port = Number(digits);
  return port >= 1 && port <= 65_535 ? { host, port } : undefined;
}

export function formatEndpoint({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

export function isLoopback(ip: string): boolean {
  return ip.startsWith('127.') || /^[0:]+:0*1$/.test(ip);
}

export function isUnspecified(ip: string): boolean {
  return /^[0.:]+$/.test(ip);
}

/** All IP addresses of a host. @param family 4, 6, or 0 for both */
export async function addressesOf(host: string, family: number): Promise<string[]> {
  return (await lookup(host, { family, all: true })).map(({ address }) => address);
}

/** Why a socket that is bound to `own` cannot gossip with `other`; undefined if it can. Both are IP addresses. */
export function obstacleBetween(own: string, other: string): string | undefined {
  if (isIP(own) !== isIP(other)) return `it is an IPv${isIP(other)} address, and this member listens on ${own}`;
  if (isLoopback(own) && !isLoopback(other)) return 'this member listens only on loopback, so set the option host';
  return undefined;
}

/**
 * The address to announce for a socket that listens on all interfaces. A wrong guess among several would make a member
 * that sends but is never reached.
 * @throws GossipError `INVALID_OPTION` unless the machine has exactly one outer address
 */
export function onlyOuterAddress(interfaces: NodeJS.Dict<NetworkInterfaceInfo[]>, family: number): string {
  const outer = Object.values(interfaces)
    .flatMap((infos = []) => infos)
    .filter(({ address, internal }) => !internal && isIP(address) === family && !/^(fe80:|169\.254\.)/i.test(address))
    .map(({ address }) => address);
  const [only, ...more] = new Set(outer);
  if (only !== undefined && more.length === 0) return only;
  const found = only === undefined ? `no outer IPv${family} address` : `the addresses ${[only, ...more].join(', ')}`;
  throw new GossipError(
    'INVALID_OPTION',
    `option advertise must say where the others reach this member: this machine has ${found}`,
  );
}
