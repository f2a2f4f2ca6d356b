/**
 * Connects to a host that may have several addresses, as RFC 8305 describes: the attempts overlap, and the first connection wins. Node.js
 * itself gives up each address but the last after 250 ms, so it misses a distant host whose last address is not routed.
 */
import type { LookupAddress } from 'node:dns';
import { connect, type LookupFunction, type Socket, type TcpNetConnectOpts } from 'node:net';
import { clearTimeout, setTimeout } from './real-time.ts';

/** The delay between the start of one attempt and the start of the next. */
const staggerMs = 250;

export interface DialOptions extends TcpNetConnectOpts {
  /** A host name. */
  readonly host: string;
  readonly lookup: LookupFunction;
}

/**
 * Calls `done` once, and never synchronously, unless the dial is cancelled first. If several addresses fail, the error is an
 * `AggregateError` with the code of the first, as in Node.js.
 * @returns the function that cancels the dial
 */
export function dial(options: DialOptions, done: (result: Socket | Error) => void): () => void {
  const pending = new Set<Socket>();
  const errors: NodeJS.ErrnoException[] = [];
  let untried: LookupAddress[] = [];
  let timer: NodeJS.Timeout | undefined;
  let isOver = false;
  const cancel = (): void => {
    isOver = true;
    clearTimeout(timer);
    for (const socket of pending) socket.destroy();
    pending.clear();
  };
  const end = (result: Socket | Error): void => {
    cancel();
    done(result);
  };
  const tryNext = (): void => {
    clearTimeout(timer);
    const next = untried.shift();
    if (next === undefined) return pending.size === 0 ? end(joined(errors)) : undefined;
    const socket = connect({ ...options, host: next.address });
    const timedOut = (): void => void socket.destroy(new Error(`no connection in ${options.timeout} ms`));
    const failed = (error: Error): void => {
      if (!pending.delete(socket)) return;
      errors.push(error);
      tryNext();
    };
    pending.add(socket);
    socket.on('error', failed).on('timeout', timedOut);
    socket.once('connect', () => {
      if (pending.delete(socket)) end(socket.off('timeout', timedOut));
    });
    if (untried.length > 0) timer = setTimeout(tryNext, staggerMs);
  };
  options.lookup(options.host, { all: true }, (error, addresses) =>
    queueMicrotask(() => {
      if (isOver) return;
      if (error) return end(error);
      untried = alternatingFamilies(addresses as LookupAddress[]);
      try {
        tryNext();
      } catch (invalid) {
        end(invalid as Error);
      }
    }),
  );
  return cancel;
}

/** Interleaves IPv4 and IPv6, so that many addresses of an unrouted family do not delay the other family. */
function alternatingFamilies(addresses: readonly LookupAddress[]): LookupAddress[] {
  const preferred = addresses.filter(({ family }) => family === addresses[0]?.family);
  const others = addresses.filter((address) => !preferred.includes(address));
  return addresses.flatMap((_, at) => [preferred[at], others[at]].filter((address) => address !== undefined));
}

function joined(errors: readonly NodeJS.ErrnoException[]): Error {
  const [first] = errors;
  if (first !== undefined && errors.length === 1) return first;
  return Object.assign(new AggregateError(errors, first?.message), { code: first?.code });
}
