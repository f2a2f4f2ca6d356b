/**
 * A client's connection. Its requests go to the member, and the answers return in any order. If the client reads too
 * slowly, the session stops reading its requests until it has caught up. Requests count towards the member's budget
 * until their answers have left.
 */
import type { ClientBudget, ClusterNode, Reply } from '@kv/cluster-node';
import { encodeFrame } from '@kv/wire';
import { answerHeader, decodeTraced, framesIn } from '@kv/wire/internal';
import type { Connection } from '../../network/connection.ts';

/** The limit for one client's requests in progress. A higher value lets one client take more of the node. */
const maxRequests = 1024;
/** The limit for the bytes of answers that are queued for one client. */
const maxQueuedBytes = 8 * 1024 * 1024;
/** The limit for queued answers that the memory budget does not count, such as refusals for lack of memory. */
const maxUncountedBytes = 256 * 1024;

/** Callbacks for when the session becomes busy, and when it becomes idle. */
export interface SessionUse {
  begin(): void;
  end(): void;
}

export class ClientSession {
  readonly #connection: Connection;
  readonly #use: SessionUse;
  readonly #member: Pick<ClusterNode, 'serve'>;
  readonly #budget: ClientBudget;
  #requests = 0;
  #paused = false;
  #awaitsDrain = false;
  #stopped = false;

  constructor(connection: Connection, member: Pick<ClusterNode, 'serve'>, budget: ClientBudget, use: SessionUse) {
    this.#connection = connection;
    this.#use = use;
    this.#member = member;
    this.#budget = budget;
  }

  /** The number of requests in progress. */
  get requests(): number {
    return this.#requests;
  }

  receive(frame: Uint8Array): void {
    if (this.#stopped) this.#refuse(frame);
    else this.#serve(frame);
    this.#balance();
  }

  /** Refuses further requests; those under way are still answered. */
  stop(): void {
    this.#stopped = true;
  }

  #serve(frame: Uint8Array): void {
    this.#requests += 1;
    if (this.#requests === 1) this.#use.begin();
    const reply: Reply = (answer, left, hasMore = false) => {
      if (!hasMore) this.#requests -= 1;
      if (this.#requests === 0) this.#use.end();
      this.#connection.send(answer, left);
      this.#balance();
    };
    this.#member.serve(frame, reply, this.#budget);
  }

  /** Answers NOT_READY, so that the client tries another node without waiting for this connection to end. */
  #refuse(frame: Uint8Array): void {
    for (const { header } of framesIn(decodeTraced(frame))) {
      // Echo the client's own stamp, so that the answer does not advance its clock.
      const answered = { ...header, ...answerHeader(header.stamp, undefined) };
      this.#connection.send(
        encodeFrame(answered, { type: 'error', code: 'NOT_READY', message: 'this node is stopping' }),
      );
    }
  }

  #balance(): void {
    const { held, watches } = this.#budget;
    const maxBytes = Math.min(maxQueuedBytes, held + (watches?.held ?? 0) + maxUncountedBytes);
    const isFull = this.#requests >= maxRequests || this.#connection.queuedBytes > maxBytes;
    if (isFull) this.#awaitDrain();
    if (isFull === this.#paused) return;
    this.#paused = isFull;
    if (isFull) this.#connection.pause();
    else this.#connection.resume();
  }

  #awaitDrain(): void {
    if (this.#awaitsDrain) return;
    this.#awaitsDrain = true;
    this.#connection.onceDrained(() => {
      this.#awaitsDrain = false;
      this.#balance();
    });
  }
}
