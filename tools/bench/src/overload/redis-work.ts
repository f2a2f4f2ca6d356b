/** `MULTI` on our nodes, through a pool of ioredis connections: Redis runs the commands of one connection in order. */
import { Redis } from 'ioredis';
import { anyKey, type Target, type Work } from './workloads.ts';

/** The most connections of one client process. A call that finds them all in use fails, as in a pool that does not wait. */
const maxConnections = 2048;
const openedAtOnce = 64;

/** A command that is sent again could count twice, and would hide an unknown outcome. */
const options = {
  autoResendUnfulfilledCommands: false,
  retryStrategy: null,
  enableReadyCheck: false,
  disableClientInfo: true,
};

/** The Redis protocol has no deadline, so calls have no timeout: they end when the node answers. */
export async function openRedisWork({ redisAddresses }: Target): Promise<Work> {
  const idle: Redis[] = [];
  let [opened, inUse] = [0, 0];
  const open = (): Redis =>
    // The call that uses the connection gets its error too.
    new Redis(`redis://${redisAddresses[opened++ % redisAddresses.length]}`, options).on('error', () => undefined);
  // Opening a connection costs more than several calls, and would take the processors from the nodes just when the load rises.
  while (idle.length < maxConnections) {
    const connections = Array.from({ length: openedAtOnce }, open);
    await Promise.all(connections.map((connection) => connection.ping()));
    idle.push(...connections);
  }
  return {
    async call() {
      if (inUse >= maxConnections) throw new Error('POOL_FULL');
      const connection = idle.pop() ?? open();
      inUse += 1;
      try {
        const replies = await connection.multi().incr(anyKey('a')).decr(anyKey('b')).exec();
        if (replies === null) throw new Error('EXEC returned null without a WATCH');
        for (const [error] of replies) if (error !== null) throw error;
      } finally {
        inUse -= 1;
        if (connection.status === 'ready') idle.push(connection);
      }
    },
    explain(error) {
      // ioredis wraps the error of EXEC if a queued command failed.
      const { message } = (error as { previousErrors?: Error[] }).previousErrors?.[0] ?? (error as Error);
      const code = /^(?:TRYAGAIN|UNKNOWN|MASTERDOWN|LOADING|POOL_FULL)\b/.exec(message)?.[0];
      if (code !== undefined) return { code, isUnknown: code === 'UNKNOWN' };
      return message === 'Connection is closed.' ? { code: 'CLOSED', isUnknown: true } : undefined;
    },
  };
}
