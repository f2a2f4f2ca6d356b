/** Ends stalled requests, such as those whose clients do not read the answers. */
import type { Socket } from 'node:net';

/**
 * Returns a listener for the `timeout` event of responses. It closes a connection that made no progress between two
 * checks, so a client that reads slowly keeps its connection.
 * @param checkMs the idle timeout of the socket
 */
export function stallWatch(checkMs: number): (socket: Socket) => void {
  const checks = new WeakMap<Socket, { readonly waiting: number; readonly at: number }>();
  return (socket) => {
    const last = checks.get(socket);
    const now = { waiting: waitingBytes(socket), at: performance.now() };
    // If the last check was much longer ago than `checkMs`, the socket was active in between and restarted its timer.
    const isStalled = now.waiting === last?.waiting && now.at - last.at < 1.5 * checkMs;
    if (isStalled) socket.destroy();
    else socket.setTimeout(checkMs);
    checks.set(socket, now);
  };
}

/** Internal fields of Node.js. They are undocumented, but they are the only way to tell how much of a long write was sent. */
interface Handle {
  readonly writeQueueSize?: number;
  /** With TLS: the handle of the underlying TCP connection. */
  readonly _parent?: Handle;
}

/**
 * Returns the bytes that the operating system has not taken yet. Node.js checks this too, but with TLS on the wrong
 * handle.
 */
function waitingBytes(socket: Socket): number {
  const { _handle: handle } = socket as { readonly _handle?: Handle | null };
  return (handle?._parent ?? handle)?.writeQueueSize ?? 0;
}
