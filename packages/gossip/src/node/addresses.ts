/** Parses and formats addresses, and chooses the address that a member announces. */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { NetworkInterfaceInfo } from 'node:os';
import { GossipError } from '../api/errors.ts';

type Interfaces = NodeJS.Dict<NetworkInterfaceInfo[]>;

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

/** Returns the reason why a socket bound to the IP address `own` cannot gossip with the IP address `other`, or undefined if it can. */
export function obstacleBetween(own: string, other: string): string | undefined {
  if (isIP(own) !== isIP(other)) return `it is an IPv${isIP(other)} address, and this member listens on ${own}`;
  if (isLoopback(own) && !isLoopback(other)) return 'this member listens only on loopback, so set the option host';
  return undefined;
}

function outerAddresses(interfaces: Interfaces, family: number): string[] {
  const outer = Object.values(interfaces)
    .flatMap((infos = []) => infos)
    .filter(({ address, internal }) => !internal && isIP(address) === family && !/^(fe80:|169\.254\.)/i.test(address));
  return [...new Set(outer.map(({ address }) => address))];
}

/** True unless the host is an IP address or `localhost`. For those two forms, a loopback address is the user's deliberate choice. */
export function isMachineName(host: string): boolean {
  return isIP(host) === 0 && !/(^|\.)(ip6-)?localhost\.?$/i.test(host);
}

/**
 * The address to announce for the name of this machine. Debian's `/etc/hosts` maps that name to 127.0.1.1, while the
 * other machines know its external address. So a loopback address is the last choice.
 * @param found the addresses of the name, at least one
 * @param ownIp the address that the socket listens on
 */
export function reachableAddress(found: readonly string[], ownIp: string, interfaces: () => Interfaces): string {
  const [first = ownIp] = found;
  const named = found.find((ip) => !isLoopback(ip));
  if (named !== undefined) return named;
  if (!isUnspecified(ownIp)) return isLoopback(ownIp) ? first : ownIp;
  const [only = first, ...more] = outerAddresses(interfaces(), isIP(ownIp));
  return more.length === 0 ? only : first;
}

/**
 * Returns the address to announce for a socket that listens on all interfaces. It does not guess among several addresses,
 * because after a wrong guess the member could send but never be reached.
 * @throws GossipError `INVALID_OPTION` unless the machine has exactly one external address
 */
export function onlyOuterAddress(interfaces: Interfaces, family: number): string {
  const [only, ...more] = outerAddresses(interfaces, family);
  if (only !== undefined && more.length === 0) return only;
  const found = only === undefined ? `no external IPv${family} address` : `the addresses ${[only, ...more].join(', ')}`;
  throw new GossipError(
    'INVALID_OPTION',
    `option advertise must say where the others reach this member: this machine has ${found}`,
  );
}
