/**
 * `MULTI` on our nodes, through a pool of connections: Redis runs the commands of one connection in order. Like `redis-benchmark`, it
 * writes to the sockets itself. ioredis would need more processor time for a refused call than the node does.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { anyKey, type Target, type Work } from './workloads.ts';

/** The most connections of one client process. A call that finds them all in use fails, as in a pool that does not wait. */
const maxConnections = 2048;
const openedAtOnce = 64;

const encode = (...words: string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

/** The replies to `MULTI` and two commands, and then that to `EXEC`: an error, or an array of two. */
const allReplies = /^(?:.*\r\n){3}(?:-.*\r\n|\*2\r\n.*\r\n.*\r\n)$/;
const firstError = /^-(.*)/m;

/** Sends one transaction, and resolves to its replies. */
type Connection = (commands: string) => Promise<string>;

async function open(address: string): Promise<Connection> {
  const { hostname: host, port } = new URL(`redis://${address}`);
  const socket = connect({ host, port: Number(port), noDelay: true }).setEncoding('latin1');
  socket.write(encode('PING'));
  await once(socket, 'data');
  let replies = '';
  let answer: ((replies: string) => void) | undefined;
  socket.on('data', (text: string) => {
    replies += text;
    if (allReplies.test(replies)) answer?.(replies);
  });
  socket.on('error', () => undefined).on('close', () => answer?.('-CLOSED'));
  return (commands) =>
    new Promise((resolve) => {
      [replies, answer] = ['', resolve];
      if (socket.destroyed) resolve('-CLOSED');
      else socket.write(commands, 'latin1');
    });
}

/** The Redis protocol has no deadline, so calls have no timeout: they end when the node answers. */
export async function openRedisWork({ redisAddresses }: Target): Promise<Work> {
  const pools = redisAddresses.map((address) => ({ address, idle: [] as Connection[] }));
  // Opening a connection costs more than several calls, and would take the processors from the nodes just when the load rises.
  for (const { address, idle } of pools) {
    for (let left = Math.ceil(maxConnections / pools.length); left > 0; left -= openedAtOnce) {
      idle.push(...(await Promise.all(Array.from({ length: Math.min(left, openedAtOnce) }, () => open(address)))));
    }
  }
  const poolFull = new Error('POOL_FULL');
  return {
    async call() {
      // The node with the fewest running calls. One pool for all nodes would keep using the node that answered last.
      const { idle } = pools.reduce((a, b) => (b.idle.length > a.idle.length ? b : a));
      const send = idle.pop();
      if (send === undefined) throw poolFull;
      const replies = await send(
        encode('MULTI') + encode('INCR', anyKey('a')) + encode('DECR', anyKey('b')) + encode('EXEC'),
      );
      const [, error] = firstError.exec(replies) ?? [];
      if (error !== 'CLOSED') idle.push(send);
      if (error !== undefined) throw new Error(error);
    },
    explain(error) {
      const code = /^(?:TRYAGAIN|UNKNOWN|MASTERDOWN|LOADING|POOL_FULL|CLOSED)\b/.exec((error as Error).message)?.[0];
      return code === undefined ? undefined : { code, isUnknown: code === 'UNKNOWN' || code === 'CLOSED' };
    },
  };
}
