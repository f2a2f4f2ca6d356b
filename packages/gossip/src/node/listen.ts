/** Opens the socket of a member, and finds the address that it announces. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { GossipError } from '../api/errors.ts';
import {
  addressesOf,
  formatEndpoint,
  isLoopback,
  isMachineName,
  isUnspecified,
  obstacleBetween,
  onlyOuterAddress,
  reachableAddress,
} from './addresses.ts';
import type { MemberSettings } from './member-options.ts';

export interface Listening {
  readonly socket: Socket;
  readonly address: string;
  /** Set if a host name resolved to a loopback address. That works on a single machine, so it is only a warning. */
  readonly loopbackWarning: string | undefined;
}

/** @throws GossipError `INVALID_OPTION`, `LISTEN_FAILED` */
export async function listen(settings: MemberSettings): Promise<Listening> {
  const { host, port, advertise, seeds, secret } = settings;
  const [ip] = await addressesFor('host', host, 0);
  if (secret === undefined && !isLoopback(ip)) {
    const advice = 'give all members the same secret, or pass secret: false to admit everybody who reaches the port';
    throw new GossipError('INVALID_OPTION', `option secret must be set if a member listens on ${ip}: ${advice}`);
  }
  const family = isIP(ip);
  for (const seed of seeds) {
    const obstacle = isIP(seed.host) === 0 ? undefined : obstacleBetween(ip, seed.host);
    if (obstacle === undefined) continue;
    throw new GossipError('INVALID_OPTION', `the seed ${formatEndpoint(seed)} cannot be reached: ${obstacle}`);
  }
  let announced = isUnspecified(ip) ? undefined : ip;
  if (advertise !== undefined) {
    const found = await addressesFor('advertise', advertise.host, family);
    announced = isMachineName(advertise.host) ? reachableAddress(found, ip, networkInterfaces) : found[0];
  }
  announced ??= onlyOuterAddress(networkInterfaces(), family);
  const name = advertise?.host ?? host;
  const options = isLoopback(ip) ? 'the options host and advertise' : 'the option advertise';
  const loopbackWarning =
    isLoopback(announced) && isMachineName(name)
      ? `the name ${name} resolves to ${announced}, which other machines cannot reach: put this machine's IP address into ${options}`
      : undefined;

  const socket = createSocket(family === 6 ? { type: 'udp6', ipv6Only: true } : { type: 'udp4' });
  try {
    // Workers of `node:cluster` would otherwise share one socket.
    await once(socket.bind({ address: ip, port, exclusive: true }), 'listening');
  } catch (cause) {
    socket.close();
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === 'EADDRINUSE' ? 'the port is in use' : message;
    throw new GossipError('LISTEN_FAILED', `cannot listen on UDP ${formatEndpoint({ host: ip, port })}: ${reason}`, {
      cause,
    });
  }
  const address = formatEndpoint({ host: announced, port: advertise?.port || socket.address().port });
  return { socket, address, loopbackWarning };
}

/**
 * Resolves a host. IPv4 is preferred, so that a name gives the same IP family on every machine.
 * @param family 4, 6, or 0 for either
 */
async function addressesFor(option: string, host: string, family: number): Promise<[string, ...string[]]> {
  const addresses = await addressesOf(host, family).catch((cause: Error) => {
    throw new GossipError('LISTEN_FAILED', `cannot look up the option ${option}: ${cause.message}`, { cause });
  });
  const preferred = addresses.filter((each) => isIP(each) === (family || 4));
  const [first, ...more] = preferred.length === 0 && family === 0 ? addresses : preferred;
  if (first !== undefined) return [first, ...more];
  throw new GossipError(
    'INVALID_OPTION',
    `option ${option} must have an IPv${family} address, as the option host does, got "${host}"`,
  );
}
