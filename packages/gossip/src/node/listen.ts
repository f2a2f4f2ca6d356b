/** Opens the socket of a member, and finds the address that it announces. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { GossipError } from '../api/errors.ts';
import { addressesOf, formatEndpoint, isUnspecified, obstacleBetween, onlyOuterAddress } from './addresses.ts';
import type { MemberSettings } from './member-options.ts';

/** @throws GossipError `INVALID_OPTION`, `LISTEN_FAILED` */
export async function listen(settings: MemberSettings): Promise<{ socket: Socket; address: string }> {
  const { host, port, advertise, seeds } = settings;
  const ip = await addressOf('host', host, 0);
  const family = isIP(ip);
  for (const seed of seeds) {
    const obstacle = isIP(seed.host) === 0 ? undefined : obstacleBetween(ip, seed.host);
    if (obstacle === undefined) continue;
    throw new GossipError('INVALID_OPTION', `the seed ${formatEndpoint(seed)} cannot be reached: ${obstacle}`);
  }
  let announced = isUnspecified(ip) ? undefined : ip;
  if (advertise !== undefined) announced = await addressOf('advertise', advertise.host, family);
  announced ??= onlyOuterAddress(networkInterfaces(), family);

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
  return { socket, address: formatEndpoint({ host: announced, port: advertise?.port || socket.address().port }) };
}

/** Prefers IPv4, so that a name gives the same family on every machine. @param family 4, 6, or 0 for either */
async function addressOf(option: string, host: string, family: number): Promise<string> {
  const addresses = await addressesOf(host, family).catch((cause: Error) => {
    throw new GossipError('LISTEN_FAILED', `cannot look up the option ${option}: ${cause.message}`, { cause });
  });
  const address = addresses.find((each) => isIP(each) === (family || 4)) ?? (family === 0 ? addresses[0] : undefined);
  if (address !== undefined) return address;
  throw new GossipError('INVALID_OPTION', `option ${option} needs an IPv${family} address like host, got "${host}"`);
}
