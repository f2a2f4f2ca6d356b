/** Ends requests on whose connection nothing happens, such as those whose clients do not read the answers. */
import type { Socket } from 'node:net';

/**
 * Returns a listener for the `timeout` of responses. It closes a connection if nothing has happened on it from one look to the next.
 * A client that reads slowly may take its time.
 *
 * @param lookMs the timeout of the socket: Node.js tells when it sees nothing happen for so long
 */
export function stallWatch(lookMs: number): (socket: Socket) => void {
  const looks = new WeakMap<Socket, { readonly waiting: number; readonly at: number }>();
  return (socket) => {
    const last = looks.get(socket);
    const now = { waiting: waitingBytes(socket), at: performance.now() };
    // After a longer time something has happened in between.
    const isStalled = now.waiting === last?.waiting && now.at - last.at < 1.5 * lookMs;
    if (isStalled) socket.destroy();
    else socket.setTimeout(lookMs);
    looks.set(socket, now);
  };
}

/** Internal fields of Node.js. They are not documented, but nothing else tells how much of a long write has left. */
interface Handle {
  readonly writeQueueSize?: number;
  /** With TLS: the connection that is encrypted. */
  readonly _parent?: Handle;
}

/** How much the operating system has not taken over yet. Node.js itself looks at this too, but with TLS at the wrong handle. */
function waitingBytes(socket: Socket): number {
  const { _handle: handle } = socket as { readonly _handle?: Handle | null };
  return (handle?._parent ?? handle)?.writeQueueSize ?? 0;
}
