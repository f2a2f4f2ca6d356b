/** The line between one client and the cluster. All connections of the client share it. */
import type { Link, LinkHandlers, Transport } from '@kv/client-sdk';
import type { Scheduler } from '@kv/simulation';

export interface UplinkOptions {
  readonly roundTripMs?: number;
  /** The bandwidth of each direction. Default: unlimited. */
  readonly megabitsPerSecond?: number;
}

const packetBytes = 1400;

export class Uplink implements Transport {
  /** The bytes that both ends have sent, whether or not the other end still wanted them. */
  bytes = 0;
  readonly #scheduler: Scheduler;
  readonly #transport: Transport;
  readonly #roundTripMs: number;
  readonly #up: Direction;
  readonly #down: Direction;

  constructor(scheduler: Scheduler, transport: Transport, options: UplinkOptions = {}) {
    const { roundTripMs = 0, megabitsPerSecond = Infinity } = options;
    this.#scheduler = scheduler;
    this.#transport = transport;
    this.#roundTripMs = roundTripMs;
    this.#up = new Direction(scheduler, roundTripMs / 2, megabitsPerSecond);
    this.#down = new Direction(scheduler, roundTripMs / 2, megabitsPerSecond);
  }

  open(address: string, handlers: LinkHandlers): Link {
    const [outgoing, incoming]: [Packet[], Packet[]] = [[], []];
    let isOpen = true;
    const link = this.#transport.open(address, {
      // TCP needs a round trip for its handshake.
      opened: () => this.#scheduler.after(this.#roundTripMs, () => isOpen && handlers.opened()),
      received: (frame) => {
        this.bytes += frame.length;
        for (let at = 0; at < frame.length; at += packetBytes) {
          const chunk = new Uint8Array(frame.subarray(at, at + packetBytes));
          this.#down.send(incoming, { bytes: chunk.length, arrive: () => isOpen && handlers.received(chunk) });
        }
      },
      closed: (reason) => this.#down.send(incoming, { bytes: 0, arrive: () => close() && handlers.closed(reason) }),
    });
    /** Returns false if the link was closed already. */
    const close = (): boolean => {
      if (!isOpen) return false;
      isOpen = false;
      incoming.length = 0;
      this.#up.send(outgoing, { bytes: 0, arrive: () => link.close() });
      return true;
    };
    const send = (frame: Uint8Array): void => {
      this.bytes += frame.length;
      // A simulated node takes only whole frames, so the last packet delivers it.
      for (let left = frame.length; left > 0; left -= packetBytes) {
        const isLast = left <= packetBytes;
        this.#up.send(outgoing, { bytes: Math.min(left, packetBytes), arrive: () => isLast && link.send(frame) });
      }
    };
    return { send, close };
  }
}

interface Packet {
  readonly bytes: number;
  readonly arrive: () => void;
}

/** Carries one packet of each connection in turn, which is about how TCP shares a bottleneck. */
class Direction {
  readonly #scheduler: Scheduler;
  readonly #oneWayMs: number;
  readonly #bytesPerMs: number;
  /** The queues of the connections that have packets, in the order of their turns. */
  readonly #turns = new Set<Packet[]>();
  #isBusy = false;

  constructor(scheduler: Scheduler, oneWayMs: number, megabitsPerSecond: number) {
    this.#scheduler = scheduler;
    this.#oneWayMs = oneWayMs;
    this.#bytesPerMs = (1000 * megabitsPerSecond) / 8;
  }

  /** @param queue the waiting packets of the connection */
  send(queue: Packet[], packet: Packet): void {
    queue.push(packet);
    this.#turns.add(queue);
    if (!this.#isBusy) this.#sendNext();
  }

  #sendNext(): void {
    this.#isBusy = false;
    for (const queue of this.#turns) {
      const packet = queue.shift();
      this.#turns.delete(queue);
      if (packet === undefined) continue;
      if (queue.length > 0) this.#turns.add(queue);
      const sendingMs = packet.bytes / this.#bytesPerMs;
      this.#isBusy = true;
      this.#scheduler.after(sendingMs + this.#oneWayMs, packet.arrive);
      return this.#scheduler.after(sendingMs, () => this.#sendNext());
    }
  }
}
