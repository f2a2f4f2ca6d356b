/** Detects the end of an HTTP request: its handler has finished, and its response has left or its connection broke. */
import type { HttpBindings } from '@hono/node-server';

/** Calls `ended` once, and never within this call. */
export function onceEnded(env: HttpBindings, ended: () => void): void {
  endOf(env).listen(ended);
}

/** Keeps the request open until `work` settles. */
export function whileHandled<Result>(env: HttpBindings, work: Promise<Result>): Promise<Result> {
  const release = endOf(env).hold();
  work.then(release, release);
  return work;
}

/** A property of the response. A `WeakMap` with an entry for each request would slow every garbage collection down. */
const requestEnd = Symbol('request end');

function endOf(env: HttpBindings): RequestEnd {
  const outgoing: HttpBindings['outgoing'] & { [requestEnd]?: RequestEnd } = env.outgoing;
  return (outgoing[requestEnd] ??= new RequestEnd(env));
}

class RequestEnd {
  readonly #listeners: (() => void)[] = [];
  #holds = 0;

  constructor({ incoming: { socket }, outgoing }: HttpBindings) {
    const release = this.hold();
    if (outgoing.closed || socket.destroyed) {
      queueMicrotask(release);
    } else if (outgoing.socket !== null) {
      outgoing.on('close', release);
    } else {
      // This response is queued behind another one, and Node reports a closed connection only to the first.
      const leave = (): void => {
        socket.off('close', leave);
        release();
      };
      outgoing.on('close', leave);
      socket.setMaxListeners(0).on('close', leave);
    }
  }

  listen(ended: () => void): void {
    if (this.#holds === 0) queueMicrotask(ended);
    else this.#listeners.push(ended);
  }

  /** Keeps the request open until the returned function is called. Further calls of that function do nothing. */
  hold(): () => void {
    let isHeld = true;
    this.#holds += 1;
    return () => {
      if (!isHeld) return;
      isHeld = false;
      this.#holds -= 1;
      if (this.#holds === 0) for (const ended of this.#listeners.splice(0)) ended();
    };
  }
}
