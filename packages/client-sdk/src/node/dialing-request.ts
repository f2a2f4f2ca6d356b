/** HTTP requests whose connections are made by {@link dial}, for nodes and for the command. */
import * as http from 'node:http';
import * as https from 'node:https';
import { isIP, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { dial, type DialOptions } from './dial.ts';
import { cachedLookup } from './dns-cache.ts';

interface ConnectionOptions extends http.ClientRequestArgs {
  /** Aborts when the request is destroyed. An agent has no other way to learn of the destruction. */
  readonly destroyed?: AbortSignal;
}

/** Returns an agent that tries the addresses of a name side by side. Its `maxSockets` does not count such a dial until it has ended. */
export function dialingAgent(isEncrypted: boolean, options: http.AgentOptions = {}): http.Agent {
  const agent = new (isEncrypted ? https : http).Agent(options);
  // Bun 1.3 opens the connections of its requests itself, so its agent has no `createConnection` to replace.
  if (typeof agent.createConnection !== 'function') return agent;
  const connect = agent.createConnection.bind(agent) as (options: object) => Socket;
  const used = new WeakSet<AbortSignal>();
  agent.createConnection = (target: ConnectionOptions, done?: (error: Error | null, socket: Duplex) => void) => {
    const { host, lookup = cachedLookup, timeout = 0 } = target;
    if (isIP(host ?? '') !== 0) return connect(target);
    // The agent replaces a closed socket with the options of that socket, whose signal belongs to an earlier request.
    const destroyed = target.destroyed !== undefined && used.has(target.destroyed) ? undefined : target.destroyed;
    if (destroyed !== undefined) used.add(destroyed);
    const end = (result: Socket | Error): void => {
      destroyed?.removeEventListener('abort', abort);
      if (!(result instanceof Socket)) return done?.(result, undefined as never);
      if (!isEncrypted) return done?.(null, result);
      // Node drops a socket that has unread bytes when a request takes it, in the next tick. So the handshake must not start before
      // then, and TLS starts it when a connecting socket reports `connect`.
      let socket: Socket;
      try {
        Object.assign(result, { connecting: true });
        // Move the timeout to the TLS socket. The underlying TCP socket reports no activity, so it would time out while in use.
        socket = connect({ ...target, socket: result.setTimeout(0) }).setTimeout(timeout);
      } catch (error) {
        result.destroy();
        return done?.(error as Error, undefined as never);
      }
      done?.(null, socket);
      process.nextTick(() => Object.assign(result, { connecting: false }).emit('connect'));
    };
    const cancel = dial({ ...target, lookup } as DialOptions, end);
    const abort = (): void => {
      cancel();
      end(destroyed?.reason as Error);
    };
    if (destroyed?.aborted === true) queueMicrotask(abort);
    else destroyed?.addEventListener('abort', abort);
    return undefined;
  };
  return agent;
}

/**
 * Like `request` of `node:http` or `node:https`.
 * @param options without an `agent`, the request gets a connection of its own
 */
export function dialingRequest(
  isEncrypted: boolean,
  options: https.RequestOptions,
  onResponse?: (response: http.IncomingMessage) => void,
): http.ClientRequest {
  const destroyed = new AbortController();
  const { agent = dialingAgent(isEncrypted) } = options;
  const all = { ...options, agent, destroyed: destroyed.signal };
  const request = (isEncrypted ? https : http).request(all, onResponse);
  if (request.destroyed) destroyed.abort(options.signal?.reason);
  const destroy = request.destroy.bind(request);
  // Cancel the dial when the request is destroyed. Otherwise the request would report its error only after the dial has ended.
  request.destroy = (error) => {
    destroy(error);
    destroyed.abort(error);
    return request;
  };
  return request;
}
