/** `connect` with the clocks, timers, randomness and sockets of Node. */
import { randomBytes } from 'node:crypto';
import { type ClientPorts, type ConnectOptions, connectWith, type KvClient } from '../core/index.ts';
import { nodeTransport } from './node-transport.ts';
import { clearImmediate, clearTimeout, monotonicMs, setImmediate, setTimeout } from './real-time.ts';

/** Each warning is emitted only once. */
const warned = new Set<string>();

const nodePorts: ClientPorts = {
  clock: { wallMs: () => Date.now(), monotonicMs },
  timers: {
    set(delayMs, run) {
      let immediate: NodeJS.Immediate | undefined;
      // Node polls its sockets between a timeout and an immediate, so answers that have arrived are read first.
      const timeout = setTimeout(() => (immediate = setImmediate(run)), delayMs);
      return {
        cancel: () => {
          clearTimeout(timeout);
          clearImmediate(immediate);
        },
      };
    },
  },
  random: { next: () => Math.random(), bytes: (count) => randomBytes(count) },
  transport: nodeTransport,
  warn(code, message) {
    if (warned.has(message)) return;
    warned.add(message);
    process.emitWarning(message, { code });
  },
};

/**
 * @param target `kv://host:port,host:port`, `kvs://` for TLS, or `{ nodes: ['host:port'], tls }`. One node is enough,
 *   because the client learns the others. With a timeout it waits that long for the cluster; without one it tries each
 *   address once.
 * @throws KvError INVALID_TARGET, INVALID_OPTION, or UNREACHABLE naming every address that was tried
 */
export function connect(target: string | ConnectOptions): Promise<KvClient> {
  return connectWith(nodePorts, target);
}
