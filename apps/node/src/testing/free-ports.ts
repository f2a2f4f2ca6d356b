/** Chooses ports that stay free until a test listens on them, although other tests run beside it. */
import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { canListen } from '../base/can-listen.ts';

const host = '127.0.0.1';
/** Linux takes the ports of outgoing connections from below this range, and so does a local cluster. */
const range = { from: 61_000, to: 65_536 };
/** A node that joins takes one of the next ports. */
const spacing = 4;
/** More than one test needs. */
const maxReserved = 64;

/** A UDP socket reserves its number among the processes of the tests, and leaves the TCP port free. */
const reserved: Socket[] = [];

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = spacing * randomInt(range.from / spacing, range.to / spacing);
    if ((await reserve(port)) && (await canListen(host, port))) ports.push(port);
  }
  return ports;
}

async function reserve(port: number): Promise<boolean> {
  const socket = createSocket('udp4').unref();
  try {
    await once(socket.bind(port, host), 'listening');
  } catch (error) {
    socket.close();
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
  if (reserved.push(socket) > maxReserved) reserved.shift()?.close();
  return true;
}
