/** A loopback address other than 127.0.0.1, for a test that needs two servers on one port. */
import { createServer } from 'node:net';

function canListen(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(0, host, () => server.close(() => resolve(true)));
  });
}

/** macOS lacks 127.0.0.2, and containers often lack ::1. */
export const secondLoopback: string = (await canListen('127.0.0.2')) ? '127.0.0.2' : '::1';
