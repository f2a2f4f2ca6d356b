/**
 * Charges a node's processor for its frames, and decides when they leave. Work is charged for the frames between members, at both
 * ends, and a request that is refused costs little. At full speed a put with three copies takes about
 * 0.2 ms of the whole cluster, and an atomic change of two keys about 2 ms, as on real nodes.
 */
import type { StorageEngine } from '@kv/lsm-storage/core';
import type { Incarnation } from '../world/kernel/incarnation.ts';

/** The CPU time of each kind of work, in milliseconds. */
const costs = { frame: 0.004, kilobyte: 0.002, memberFrame: 0.015, consensusFrame: 0.03 } as const;

/** The offset of the type in a frame. See docs/formats/frame.md. */
const typeAt = 4;
const prefixes = [
  { marker: 169, bytes: 3 },
  { marker: 170, bytes: 9 },
] as const;
const headerBytes = 33;
const errorType = 2;
const memberPageType = 225;
const isConsensus = (type: number): boolean => (type >= 50 && type <= 57) || (type >= 120 && type <= 128);

export class NodeWork {
  readonly #incarnation: Incarnation;
  #outbox: (() => void)[] = [];
  #refusals = 0;

  constructor(incarnation: Incarnation) {
    this.#incarnation = incarnation;
  }

  received(frame: Uint8Array): void {
    this.#incarnation.spend(costOfBytes(frame));
  }

  /** Lets the node handle a frame from another node, and charges CPU time unless the node refuses the frame at once. */
  handle(frame: Uint8Array, receive: () => void): void {
    const refusals = this.#refusals;
    receive();
    if (this.#refusals === refusals) this.#incarnation.spend(costOfWork(frame));
  }

  /** Calls `leave` at the end of the event-loop turn, when a real node writes to its sockets, or at once without a simulated CPU. */
  send(to: 'member' | 'client', frame: Uint8Array, leave: () => void): void {
    const incarnation = this.#incarnation;
    if (!incarnation.hasProcessor) return leave();
    if (typeOf(frame) === errorType) this.#refusals += 1;
    incarnation.spend(costOfBytes(frame) + (to === 'member' ? costOfWork(frame) : 0));
    if (this.#outbox.push(leave) === 1) incarnation.run(this.#flush, 'immediates');
  }

  readonly #flush = (): void => {
    const outbox = this.#outbox;
    this.#outbox = [];
    for (const leave of outbox) leave();
  };
}

/** Storing a page of a move takes about four times as long as receiving it. */
const storedKilobyteMs = 4 * costs.kilobyte;

/** Makes the storage engine's batches cost CPU time. Otherwise a move would cost no time, and would never use up a time slice. */
export function chargeBatches(engine: StorageEngine, incarnation: Incarnation): void {
  const batch = engine.batch.bind(engine);
  engine.batch = (operations) => {
    const bytes = operations.reduce((sum, each) => sum + (each.type === 'put' ? each.value.length : 0), 0);
    incarnation.spend((storedKilobyteMs * bytes) / 1024);
    return batch(operations);
  };
}

function costOfBytes({ length }: Uint8Array): number {
  return costs.frame + (costs.kilobyte * length) / 1024;
}

function typeOf(frame: Uint8Array): number {
  return frame[offsetOfType(frame)] ?? 0;
}

function offsetOfType(frame: Uint8Array): number {
  let at = typeAt;
  for (const { marker, bytes } of prefixes) if (frame[at] === marker) at += bytes;
  return at;
}

function costOfWork(frame: Uint8Array): number {
  const type = typeOf(frame);
  // A frame without a body, such as a ping, only says that its sender is there.
  if (type === errorType || frame.length === headerBytes) return 0;
  // The work for a key is the same in a page. The count of parts begins its body.
  if (type === memberPageType) return costs.memberFrame * (frame[offsetOfType(frame) + headerBytes - typeAt + 3] ?? 0);
  return isConsensus(type) ? costs.consensusFrame : costs.memberFrame;
}
