/** Finds out which ports on the loopback address are free. */
import { randomInt } from 'node:crypto';
import { connect, createServer } from 'node:net';
import type { CommandLines } from './command-lines.ts';
import { LocalClusterError } from './errors.ts';

const host = '127.0.0.1';

/**
 * Below the ranges from which Linux and macOS take ports for outgoing connections, so that a port found free is not
 * lost to a connection of some other program before the node listens on it. Above 10080, the highest port that `fetch` and browsers
 * refuse (https://fetch.spec.whatwg.org/#port-blocking).
 */
export const freeRange = { from: 10_081, to: 32_000 } as const;

/** Throws `PORT_TAKEN` naming the first of the ports on which something already listens. */
export async function requireFreePorts(ports: readonly number[], commands: CommandLines): Promise<void> {
  for (const port of ports) {
    if (await isFree(port)) continue;
    const [other] = await findFreePorts(ports.length);
    throw new LocalClusterError(
      'PORT_TAKEN',
      `${host}:${port} is taken by another program: stop it, or choose other ports, for example: ` +
        commands.start({ port: other }),
    );
  }
}

/** A row of consecutive ports on which nothing listens, at a random place. */
export async function findFreePorts(count: number): Promise<readonly number[]> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const ports = row(randomInt(freeRange.from, freeRange.to - count), count);
    const free = await Promise.all(ports.map(isFree));
    if (free.every(Boolean)) return ports;
  }
  throw new LocalClusterError(
    'PORT_TAKEN',
    `found no ${count} free ports between ${freeRange.from} and ${freeRange.to}: stop other programs that listen there`,
  );
}

/**
 * True if a server could listen on the port at this moment, and no other answers there. macOS lets a server listen on 127.0.0.1 beside
 * one that listens on all addresses, and then gives it the local clients of that one. Linux refuses that.
 */
export async function isFree(port: number): Promise<boolean> {
  return (await canListen(port)) && (process.platform === 'linux' || !(await answers(port)));
}

/** The system accepts a local connection at once, even for a busy server. A firewall may drop one to a closed port in silence. */
const answerMs = 250;

function answers(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: answerMs }, () => {
      // A socket can connect to itself if the system gives it this very port.
      resolve(socket.localPort !== port);
      socket.destroy();
    });
    socket.on('timeout', () => socket.destroy());
    for (const event of ['error', 'close']) socket.on(event, () => resolve(false));
  });
}

function canListen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Returns `count` consecutive ports. */
export function row(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => first + index);
}
