/** `connect` with the clocks, timers, randomness and sockets of Node. */
import { randomBytes } from 'node:crypto';
import { type ClientPorts, connectWith, type ConnectOptions, type KvClient } from '../core/index.ts';
import { nodeTransport } from './node-transport.ts';
import { clearImmediate, clearTimeout, monotonicMs, setImmediate, setTimeout } from './real-time.ts';

/** The warnings that this process has got: each is given once. */
const warned = new Set<string>();

const nodePorts: ClientPorts = {
  clock: { wallMs: () => Date.now(), monotonicMs },
  timers: {
    set(delayMs, run) {
      let immediate: NodeJS.Immediate | undefined;
      // Sockets are read between the two.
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
 * @param target `kv://host:port,host:port`, `kvs://` where nodes speak TLS, or `{ nodes: ['host:port'], tls }`; one node is enough, the
 *   others are learnt. With a timeout it waits that long for the cluster; without one it tries each address once.
 * @throws KvError INVALID_TARGET, INVALID_OPTION, or UNREACHABLE naming every address that was tried
 */
export function connect(target: string | ConnectOptions): Promise<KvClient> {
  return connectWith(nodePorts, target);
}
