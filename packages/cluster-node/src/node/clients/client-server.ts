/**
 * Takes the frames of clients through the entrance, and sends each reply as one frame. A frame is in memory already, so
 * it is admitted before it may wait for the topology.
 */
import { encodeTraced, type Frame, type FrameHeader, type Message } from '@kv/wire';
import { framesIn, lockContentType, type TracedFrame, unpackQuorum } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { refusal } from '../../base/refusals.ts';
import { expiredForSdk, hasExpiredInSocket } from '../../cluster/calls/expired-frames.ts';
import { failureIn } from '../../cluster/calls/handler.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import { checkName } from '../../cluster/topology/renames.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { unavailableAt } from '../../coordinator/request/get-result.ts';
import type { Caller } from '../../services/access/access-control.ts';
import { audit } from '../../services/access/audit.ts';
import { overheadBytes } from './admission.ts';
import type { BudgetShare, ClientBudget } from './byte-budget.ts';
import { quorumIn } from './client-call.ts';
import { type ClientRequest, clientRequest } from './client-requests.ts';
import type { Entrance } from './entrance.ts';
import { workOfPage } from './work.ts';

/**
 * Sends an answer to a client, and calls `left` once the answer has left this process or was discarded.
 * @param hasMore true if other parts of the same page are still to be answered
 */
export type Reply = (frame: Uint8Array, left: () => void, hasMore?: boolean) => void;

/** The connection on which a frame has arrived. */
export interface Sender {
  readonly client: ClientBudget;
  readonly caller: Caller | undefined;
  readonly codecs: readonly number[] | undefined;
  /** The release that the client's hello names. */
  readonly release: number | undefined;
}

/** A part inherits these fields from its page, which has passed admission and the work queue as a whole. */
interface AdmittedPart {
  readonly share: BudgetShare;
  /** When the page arrived, in monotonic milliseconds. */
  readonly arrivedAt: number;
  readonly waitedMs: number;
  /** Set if the work queue has refused the page. */
  readonly refusal?: RequestError | undefined;
}

interface ClientServerParts
  extends Uses<'clock' | 'counters' | 'framePool' | 'log' | 'lag' | 'options' | 'ready' | 'tracer'> {
  readonly clocks: MemberClocks;
  readonly topology: () => PlacedTopology;
}

/**
 * The longest wait of an SDK's request. The SDK retries a refusal cheaply, but suspects a node that is silent for a
 * second.
 */
const maxWaitMs = 750;

const noBytes = new Uint8Array(0);

/** The outcome of a change that fails with one of these codes. Any other code means that it was refused. */
const outcomes: Readonly<Record<string, string>> = { TOO_FEW_VOTERS: 'unavailable', CHANGE_UNKNOWN: 'unknown' };

export class ClientServer {
  readonly #parts: ClientServerParts;
  readonly #entrance: Entrance;

  constructor(parts: ClientServerParts, entrance: Entrance) {
    this.#parts = parts;
    this.#entrance = entrance;
  }

  /** @param bytes the size of the frame */
  serve(frame: TracedFrame, bytes: number, reply: Reply, sender: Sender): void {
    if (frame.message.type === 'page') this.#servePage(frame, bytes, reply, sender);
    else this.#serveOne(frame, bytes, reply, sender);
  }

  /** Each part has its own rights, handler and answer. If the page cannot be admitted whole, each part is served like a frame. */
  #servePage(page: TracedFrame, bytes: number, reply: Reply, sender: Sender): void {
    const { clock, options } = this.#parts;
    const { traceparent, header } = page;
    const frames = framesIn(page);
    const [{ message }] = frames as [Frame];
    const { kind } = clientRequest(message.type);
    const bytesEach = Math.ceil(bytes / frames.length);
    let unanswered = frames.length;
    const replyToPart: Reply = (frame, left) => reply(frame, left, (unanswered -= 1) > 0);
    const isAlike = (frame: Frame): boolean =>
      clientRequest(frame.message.type).kind === kind && !this.#isBehind(frame.header, frame.message);
    const mayStayWhole = traceparent === undefined && this.#entrance.knows(header.keyspaceId) && frames.every(isAlike);
    const share = mayStayWhole ? this.#admitAll(sender.client, kind, header, bytesEach, frames.length) : undefined;
    if (share === undefined) {
      const trace = traceparent === undefined ? {} : { traceparent };
      for (const frame of frames) this.#serveOne({ ...frame, ...trace }, bytesEach, replyToPart, sender);
      return;
    }
    const arrivedAt = clock.monotonicMs();
    const shareBytes = share.bytes / frames.length;
    const serveParts = (replyTo: Reply, refusal?: RequestError): void => {
      const waitedMs = Math.floor(clock.monotonicMs() - arrivedAt);
      for (const frame of frames)
        this.#serveOne(frame, bytesEach, replyTo, sender, {
          share: share.split(shareBytes),
          arrivedAt,
          waitedMs,
          refusal,
        });
    };
    const timeoutMs = Math.min(...frames.map(({ header: { deadlineMs } }) => deadlineMs || options.requestTimeoutMs));
    this.#entrance.servePage(
      workOfPage(frames.length, kind === 'write'),
      { keyspace: header.keyspaceId, timeoutMs, maxWaitMs, tenant: sender.client.tenant, arrivedAt, message },
      (slot) =>
        serveParts((frame, left) => {
          replyToPart(frame, left);
          slot(1);
        }),
      (refusal) => serveParts(replyToPart, refusal),
    );
  }

  /** Reserves the memory of `count` requests at once. Returns undefined if there is no room. */
  #admitAll(
    client: ClientBudget,
    kind: ClientRequest['kind'],
    { keyspaceId }: FrameHeader,
    bytesEach: number,
    count: number,
  ): BudgetShare | undefined {
    let share: BudgetShare;
    try {
      share = this.#entrance.admit(client, kind, keyspaceId, bytesEach);
    } catch (error) {
      if (error instanceof RequestError) return undefined;
      throw error;
    }
    if (client.hasRoom((count - 1) * share.bytes) && share.resize(count * share.bytes)) return share;
    share.giveBack();
    return undefined;
  }

  #serveOne(
    { header, message, traceparent }: TracedFrame,
    bytes: number,
    reply: Reply,
    { client, caller, codecs, release }: Sender,
    part?: AdmittedPart,
  ): void {
    const arrivedAt = part?.arrivedAt ?? this.#parts.clock.monotonicMs();
    const entrance = this.#entrance;
    const request = clientRequest(message.type);
    const { kind } = request;
    const keys = request.keys?.(message) ?? 1;
    let share = part?.share;
    const span = traceparent === undefined ? undefined : this.#parts.tracer?.begin(message.type, traceparent);
    const action = caller && request.action?.(message);
    const send = (frame: Uint8Array, failure: string | undefined): void => {
      span?.end(failure);
      if (action !== undefined) {
        const outcome = failure === undefined ? 'changed' : (outcomes[failure] ?? 'refused');
        audit(this.#parts.log, { ...caller, ...action, outcome, code: failure });
      }
      reply(frame, () => share?.giveBack());
    };
    const refuse = (error: unknown): void => {
      if (!(error instanceof RequestError)) throw error;
      this.#parts.counters.requestsRefused += 1;
      const frame = this.#encode(header, refusal(error.code, error.message));
      share?.force(overheadBytes + frame.length);
      send(frame, error.code);
    };
    const answer = (answered: Message): void => {
      const frame = this.#encodeAnswer(header, answered);
      const busy = share && this.#account(share, kind, frame.length, keys);
      if (busy === undefined) send(frame, (span ?? action) && failureIn(answered));
      else refuse(busy);
    };
    if (hasExpiredInSocket(this.#parts, header)) return refuse(expiredForSdk);
    if (part?.refusal !== undefined) return refuse(part.refusal);
    try {
      if (kind !== 'none') share ??= entrance.admit(client, kind, header.keyspaceId, bytes);
      if (share !== undefined) entrance.admission.moreReads(share, keys - 1);
    } catch (error) {
      return refuse(error);
    }
    const handle = (): void => {
      try {
        const { epoch, keyspaceId: keyspace, deadlineMs } = header;
        const topology = this.#parts.topology();
        checkName(topology.state, keyspace, epoch);
        // The topology refresh has failed, so this node may have missed a restore. After a restore, a lock may be taken
        // only after a wait.
        if (epoch > topology.epoch && takesLock(message)) {
          throw new RequestError('NOT_READY', 'this node has an older topology than the client: ask another one');
        }
        const timeoutMs = deadlineMs === 0 ? undefined : Math.max(1, deadlineMs - (part?.waitedMs ?? 0));
        const parent = span?.traceparent ?? traceparent;
        const call = {
          caller,
          client,
          keyspace,
          epoch,
          timeoutMs,
          maxWaitMs,
          traceparent: parent,
          arrivedAt,
          canFailOver: true,
          isPaged: part !== undefined,
          codecs,
          release,
          answer,
          refuse,
        };
        entrance.serve(message, call);
      } catch (error) {
        refuse(error);
      }
    };
    if (entrance.knows(header.keyspaceId) && !this.#isBehind(header, message)) return handle();
    entrance.refresh(header.keyspaceId, (error) => (error === undefined ? handle() : refuse(error)));
  }

  /** True if the client has a newer topology that affects this request: the size of its quorum, or a lock after a rename. */
  #isBehind({ epoch }: FrameHeader, message: Message): boolean {
    if (epoch <= this.#parts.topology().epoch) return false;
    return takesLock(message) || unpackQuorum(quorumIn(message) ?? 1).number > 1;
  }

  /**
   * Resizes the share to the answer. The result of a write must be sent, but that of a read is dropped if there is no
   * room.
   */
  #account(share: BudgetShare, kind: ClientRequest['kind'], bytes: number, keys: number): RequestError | undefined {
    if (kind === 'read') return this.#entrance.admission.brought(share, bytes, keys);
    share.force(overheadBytes + bytes);
    return undefined;
  }

  #encodeAnswer(header: FrameHeader, answer: Message): Uint8Array {
    try {
      return this.#encode(header, answer);
    } catch (error) {
      this.#parts.log.error('request-failed', { error });
      // Reply with `read-failed`, after which clients count a write as unknown. An `error` reply would mean that
      // nothing was done.
      return this.#encode(header, { type: 'read-failed', ...unavailableAt(this.#parts.topology().epoch) });
    }
  }

  #encode({ operationId, keyspaceId }: FrameHeader, message: Message): Uint8Array {
    const { clocks, topology, ready, framePool } = this.#parts;
    const { stamp, deadlineMs } = clocks.headerForClients(ready());
    const header = { operationId, keyspaceId, epoch: topology().epoch, deadlineMs, stamp };
    const frame = encodeTraced(header, message, undefined, framePool);
    // These values were decompressed for this frame alone.
    if (message.type === 'scan-reply') for (const { value } of message.entries) framePool?.give(value ?? noBytes);
    else if (message.type === 'get-reply' && message.found === 'found') framePool?.give(message.value ?? noBytes);
    return frame;
  }
}

function takesLock(message: Message): boolean {
  return message.type === 'change' && message.to.type === 'put' && message.to.contentType === lockContentType;
}
