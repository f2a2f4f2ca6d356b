/**
 * Where a node may listen. Without a certificate there is no authentication, so anything but the loopback interface is refused,
 * except for addresses that an operator of a closed test network names one by one.
 */
import { lookup } from 'node:dns/promises';
import { BlockList, isIP } from 'node:net';
import { type Address, addressForm, addressRangeForm, parseAddress, parseAddressRange } from '../base/address-forms.ts';
import { StartError } from '../base/start-error.ts';
import { ConfigError } from './config.ts';

export interface ListenAddress {
  /** An IP address, not a name, so that the node binds exactly the address that was checked. */
  readonly host: string;
  readonly port: number;
  readonly isLoopback: boolean;
  /** The host name, if it is not `localhost` and yet resolves to loopback, as a machine's own name does on Debian. */
  readonly loopbackName?: string | undefined;
}

/**
 * @param address `host:port`, with an IPv6 host in brackets
 * @param allowed addresses and CIDR ranges that are allowed in addition to loopback
 * @throws StartError if the node may not listen on the address
 * @throws ConfigError if `address` or an entry of `allowed` is malformed
 */
export async function checkedListenAddress(
  address: string,
  allowed: readonly string[],
  isAnyAllowed = false,
): Promise<ListenAddress> {
  const { host: name, port } = splitAddress(address);
  const host = isIP(name) === 0 ? await resolve(name) : name;
  const isLocal = isLoopback(host);
  if (!isLocal && !isAnyAllowed && !listOf(allowed).check(host, familyOf(host))) {
    throw new StartError(
      'ADDRESS_REFUSED',
      `will not listen on ${address}: only loopback addresses (127.0.0.0/8, ::1) are allowed without a ` +
        'certificate, because there is no authentication or encryption then: make certificates with kv init, or name ' +
        'yours with --tls-certificate, --tls-key and --tls-ca; on a closed test network, name the address with ' +
        '--allow-address',
    );
  }
  const isSurprise = isLocal && name !== host && !/(^|\.)localhost\.?$/i.test(name);
  return { host, port, isLoopback: isLocal, loopbackName: isSurprise ? name : undefined };
}

/** @throws ConfigError when the text is not `host:port` */
export function splitAddress(text: string): Address {
  const address = parseAddress(text);
  if (address === undefined) throw new ConfigError([`an address ${addressForm}, got ${JSON.stringify(text)}`]);
  return address;
}

export function isLoopback(address: string): boolean {
  return isIP(address) !== 0 && loopback.check(address, familyOf(address));
}

const loopback = listOf(['127.0.0.0/8', '::1']);

function listOf(entries: readonly string[]): BlockList {
  const list = new BlockList();
  for (const entry of entries) {
    const range = parseAddressRange(entry);
    if (range === undefined) throw new ConfigError([`--allow-address ${addressRangeForm}, got ${entry}`]);
    list.addSubnet(range.address, range.prefix, range.family);
  }
  return list;
}

async function resolve(name: string): Promise<string> {
  try {
    return (await lookup(name)).address;
  } catch (error) {
    throw new StartError('ADDRESS_UNAVAILABLE', `cannot resolve the host name ${name}`, { cause: error });
  }
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}
