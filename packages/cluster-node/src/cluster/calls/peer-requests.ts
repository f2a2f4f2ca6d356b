/**
 * Sends requests to members and matches their replies. A request ends with a reply, a refusal, a lost link or its
 * deadline, whichever comes first. Requests to this member itself use no frames, and may be answered synchronously.
 */
import { encodeTraced, type FrameHeader, type Message, OpenRequests, type Refusal, type ReplicaWrite } from '@kv/wire';
import {
  type AnswerTo,
  fitsMemberPage,
  highestOperationId,
  isReply,
  pagesRelease,
  type Question,
} from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { busy, deadlinePassed } from '../../base/refusals.ts';
import type { Origin } from '../../base/tenants.ts';
import type { MemberClocks } from '../clocks/member-clocks.ts';
import { isVacant } from '../topology/places.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import type { CentreLinks } from './centre-links.ts';
import type { InboundRequest, Reply } from './handler.ts';
import type { Handshake } from './handshake.ts';
import { type Envelope, OutgoingPages } from './outgoing-pages.ts';
import { type Quorum, refusalLimitMs, type SpareOwnerParts } from './swamped.ts';

/** `refused` guarantees that the member did nothing. After `unreachable` it may have executed the request. */
export type PeerFailure = 'refused' | 'unreachable';

/** Exactly one of its two methods is called, or none if this member stops first. */
export interface PeerRequest<Asking extends Question = Question>
  extends Pick<InboundRequest, 'keyspaceId' | 'deadline'>,
    Partial<Pick<InboundRequest, 'epoch' | 'origin' | 'isRepair'>> {
  readonly to: string;
  readonly message: Asking;
  /** The quorum that the reply counts towards. If other owners can complete it, a starved member may refuse the request early. */
  readonly quorum?: Quorum | undefined;
  /** The asked node gets a deadline this many milliseconds earlier, so that its report of a timeout arrives in time. Default 0. */
  readonly headStartMs?: number;
  answered(answer: AnswerTo<Asking>): void;
  failed(failure: PeerFailure, reason: string): void;
}

interface OpenRequest {
  readonly operationId: number;
  readonly request: PeerRequest;
  /** In monotonic milliseconds. Absent for a relayed request. */
  readonly sentAt?: number;
  /** True if the member was told that other owners can complete the quorum without it. */
  readonly isSpare?: boolean;
  /** For a relayed request: the member that forwards it, and when it was sent there. */
  readonly relayed?: { readonly by: string; readonly at: number; readonly isAwaited: boolean };
}

/** The fields of the frame header, except the stamp and the tenant. They default to 0, and the epoch to the current one. */
type SendOptions = {
  readonly [Field in keyof Omit<FrameHeader, 'stamp' | 'tenant'>]?: FrameHeader[Field] | undefined;
} & {
  readonly origin?: Origin | undefined;
  /** True if a reply is expected. Default false. */
  readonly isAsked?: boolean;
  /** True if the message may share a page with others. Default false. */
  readonly isPaged?: boolean | undefined;
};

/** This member's own handlers. */
interface LocalServer {
  serve(request: InboundRequest, reply: Reply): void;
  /** True if the reply has the right type for the request, and passes the check of the request's handler. */
  isReplyTo(request: Question, reply: Message): boolean;
}

/** A member that owes a reply about a key is pinged at the first tick after it has been silent for this long. */
const pingAfterMs = 25;

/**
 * If no client waits, a relay may take this multiple of `hintAfterMs` to read a write. On a congested link, TCP can stall one
 * connection for a second while other connections continue.
 */
const slowRelayWaits = 4;

/**
 * A frozen member leaves thousands of writes open, and each stores a hint when it fails. All at once, they would block the other
 * requests. So they fail in batches, with a pause that is a few times as long as the work of a batch.
 */
const failuresPerBatch = 128;
const batchPauseMs = 20;

interface PeerRequestsParts
  extends SpareOwnerParts,
    Uses<'clock' | 'framePool' | 'options' | 'random' | 'timers' | 'transport'> {
  readonly clocks: MemberClocks;
  readonly handshake: Handshake;
  readonly links: CentreLinks;
  readonly membership: SpareOwnerParts['membership'] & { addressOf(member: string): string };
  readonly server: LocalServer;
  readonly topology: () => PlacedTopology;
}

export class PeerRequests {
  readonly #parts: PeerRequestsParts;
  readonly #open: OpenRequests<OpenRequest>;
  readonly #pages = new OutgoingPages((envelope, message) => this.#sendFrame(envelope, message));
  #isStopped = false;

  constructor(parts: PeerRequestsParts) {
    this.#parts = parts;
    // Operation ids start at a random number, so that a late reply to a request from before a restart matches no new request.
    this.#open = new OpenRequests(Math.floor(parts.random.next() * highestOperationId));
  }

  /** The number of requests that wait for a reply. */
  get pending(): number {
    return this.#open.size;
  }

  /** True if the send queue to the member is full. Requests about keys then fail as refused. */
  isFull(to: string): boolean {
    const { self, transport, options } = this.#parts;
    return to !== self && transport.queuedBytes(to) > options.peerQueueBytes;
  }

  ask<Asking extends Question>(request: PeerRequest<Asking>): void;
  ask(request: PeerRequest): void {
    const { self, server } = this.#parts;
    const { to, message } = request;
    if (to === self) {
      const { keyspaceId, epoch, deadline, origin, isRepair = false } = request;
      const inbound = { from: undefined, keyspaceId, epoch, message, deadline, origin, isRepair };
      return server.serve(inbound, (answer) => endRequest(request, answer));
    }
    const reason = isVacant(to) ? 'NO_MEMBER' : isAboutKeys(message) && this.isFull(to) ? busy : undefined;
    if (reason !== undefined) return request.failed('refused', reason);
    this.#sendRequest(request, message, this.#refusalLimitMs(request));
  }

  #refusalLimitMs({ to, quorum }: PeerRequest): number | undefined {
    return quorum && refusalLimitMs(this.#parts, to, quorum);
  }

  /**
   * Sends one write to several members in a single message, which one of them forwards to the others. Each of them
   * replies.
   * @param isAwaited false if no client waits for these replies
   */
  askViaRelay(requests: readonly PeerRequest[], write: ReplicaWrite, isAwaited = true): void {
    const { self, clock, responsiveness } = this.#parts;
    const first = requests.find(({ to }) => !this.isFull(to));
    if (first === undefined || requests.length === 1) {
      for (const request of requests) this.ask(request);
      return;
    }
    const relayed = { by: first.to, at: clock.monotonicMs(), isAwaited };
    const others = requests.flatMap((request) => {
      if (request === first) return [];
      const operationId = this.#open.nextId();
      this.#open.add({ operationId, request, relayed });
      responsiveness.asked(request.to);
      return [{ member: request.to, operationId }];
    });
    this.#sendRequest(first, { coordinator: self, others, ...write, type: 'relayed-write' });
  }

  #sendRequest(request: PeerRequest, message: Message, refuseAfterMs?: number): void {
    const { to, keyspaceId, epoch, deadline, origin, headStartMs = 0 } = request;
    const operationId = this.#open.nextId();
    const sentAt = this.#parts.clock.monotonicMs();
    this.#open.add({ operationId, request, sentAt, isSpare: refuseAfterMs !== undefined });
    if (isAboutKeys(message) || message.type === 'attempt-query') this.#parts.responsiveness.asked(to);
    const deadlineMs = Math.max(1, Math.ceil(deadline - headStartMs - sentAt));
    const isPaged = request.quorum?.isPaged;
    this.send(to, message, {
      operationId,
      keyspaceId,
      epoch,
      deadlineMs,
      origin,
      refuseAfterMs,
      isAsked: true,
      isPaged,
    });
  }

  /**
   * Like {@link ask}, as a promise of the reply or of a refusal that says why there is none. It never rejects, and
   * never settles if this member stops first.
   * @param request its deadline defaults to `requestTimeoutMs` from now
   */
  call<Asking extends Question>(
    request: Omit<PeerRequest<Asking>, 'answered' | 'failed' | 'deadline'> & { readonly deadline?: number },
  ): Promise<AnswerTo<Asking> | Refusal> {
    const { clock, options } = this.#parts;
    const { to, keyspaceId, epoch, message, origin, isRepair = false } = request;
    const { deadline = clock.monotonicMs() + options.requestTimeoutMs } = request;
    return new Promise((answered) => {
      const failed = (_: PeerFailure, code: string): void => answered({ type: 'error', code, message: '' });
      this.ask<Asking>({ to, keyspaceId, epoch, message, deadline, origin, isRepair, answered, failed });
    });
  }

  /**
   * Asks several members at once. Resolves to the replies that have arrived when all have ended, or after `withinMs`
   * and the round trip to the farthest member. It never rejects.
   * @param questionFor returns the question for a member, which concerns no keyspace
   */
  askAll<Asking extends Question>(
    members: readonly string[],
    questionFor: (member: string) => Asking,
    withinMs: number,
  ): Promise<ReadonlyMap<string, AnswerTo<Asking>>>;
  askAll(
    members: readonly string[],
    questionFor: (member: string) => Question,
    withinMs: number,
  ): Promise<ReadonlyMap<string, Message>> {
    const { clock, links, timers } = this.#parts;
    const timeoutMs = withinMs + links.roundTripToNearestMs(members);
    const deadline = clock.monotonicMs() + timeoutMs;
    const replies = new Map<string, Message>();
    const calls = members.map(async (to) => {
      const reply = await this.call({ to, keyspaceId: 0, message: questionFor(to), deadline });
      if (reply.type !== 'error') replies.set(to, reply);
    });
    return new Promise((resolve) => {
      // A call to this member itself does not end at its deadline, and its disk may hang.
      const timer = timers.set(timeoutMs, () => resolve(new Map(replies)));
      void Promise.all(calls).then(() => {
        timer.cancel();
        resolve(replies);
      });
    });
  }

  /** Sends a one-way message or a reply. */
  send(
    to: string,
    message: Message,
    {
      operationId = 0,
      keyspaceId = 0,
      deadlineMs = 0,
      epoch,
      origin,
      refuseAfterMs,
      isAsked = false,
      isPaged = false,
    }: SendOptions = {},
  ): void {
    const { clocks, topology, lag } = this.#parts;
    const planned = epoch ?? topology().epoch;
    const stamp = clocks.outgoingStamp();
    // A reply has no deadline, so that field carries this node's event-loop lag.
    const replies = isReply(message);
    const ms = replies ? Math.round(lag.delayMs) : deadlineMs;
    const header = {
      operationId,
      keyspaceId,
      deadlineMs: ms,
      epoch: planned,
      stamp,
      tenant: origin?.tenant,
      refuseAfterMs,
    };
    const envelope = { to, header, isAsked, replies };
    if (isPaged && origin?.traceparent === undefined && fitsMemberPage(message) && this.readsPages(to))
      return this.#pages.add(envelope, message);
    this.#pages.flush(to);
    this.#sendFrame(envelope, message, origin?.traceparent);
  }

  /** After a lost link, the member may have come back on an older release. */
  readsPages(member: string): boolean {
    const { handshake, responsiveness } = this.#parts;
    return handshake.knowsRelease(member, pagesRelease) && !responsiveness.hasLostLink(member);
  }

  #sendFrame({ to, header, isAsked, replies }: Envelope, message: Message, traceparent?: string): void {
    const { transport, membership, framePool } = this.#parts;
    const address = membership.addressOf(to);
    // The recipient is not a member, and has not been heard since this member started.
    if (address === '') return;
    transport.send(to, address, encodeTraced(header, message, traceparent, framePool), isAsked, replies);
  }

  /** Returns false if no request waits for this reply from this member: the reply is late, duplicated or forged. */
  receiveReply(from: string, operationId: number, answer: Message): boolean {
    const open = this.#open.get(operationId);
    if (open === undefined || open.request.to !== from) return false;
    this.#open.delete(open);
    const { request, sentAt, relayed } = open;
    this.#parts.links.answered(from, sentAt ?? (relayed?.at as number));
    if (sentAt !== undefined)
      this.#parts.responsiveness.answered(from, sentAt, request.quorum && answer.type === 'error');
    // The owner that was expected to answer in place of this member may have failed meanwhile.
    const isRefusedAsSpare = open.isSpare === true && answer.type === 'error' && answer.code === busy;
    if (isRefusedAsSpare && this.#refusalLimitMs(request) === undefined) this.ask(request);
    else if (answer.type === 'error' || this.#parts.server.isReplyTo(request.message, answer))
      endRequest(request, answer);
    else request.failed('unreachable', 'MALFORMED');
    return true;
  }

  linkLost(member: string): void {
    this.#parts.responsiveness.linkLost(member);
    this.#end(({ request }) => request.to === member, 'LINK_LOST');
    this.#resendDirectly(({ by }) => by === member);
  }

  /**
   * Ends the requests that the member's earlier process may have taken with it. A machine that loses power closes no
   * connection, so a handover would wait for its deadline although the sender is back. Requests about keys have other
   * owners to turn to, and gossip is what has found the new process.
   */
  memberRestarted(member: string): void {
    const waitsInVain = ({ request: { to, message } }: OpenRequest): boolean =>
      to === member && !isAboutKeys(message) && !message.type.startsWith('gossip-');
    this.#end(waitsInVain, 'LINK_LOST');
  }

  /** Ends the requests whose deadline has passed. Their callers have nearly always stopped waiting already. */
  sweep(now: number): void {
    this.#end(({ request }) => request.deadline < now, deadlinePassed);
    this.#resendDirectly((relayed) => this.#isRelayLate(relayed, now));
    this.#pingQuietMembers(now);
  }

  /** Drops the failures that are still to be reported. */
  stop(): void {
    this.#isStopped = true;
    this.#pages.clear();
  }

  /** Pings quiet members. A member whose only request waits for its disk would otherwise look silent. */
  #pingQuietMembers(now: number): void {
    const { links, options, responsiveness } = this.#parts;
    const [owing, pinged] = [new Set<string>(), new Set<string>()];
    for (const { request } of this.#open.all()) {
      if (isAboutKeys(request.message)) owing.add(request.to);
      else if (request.message.type === 'ping') pinged.add(request.to);
    }
    for (const to of owing) {
      if (pinged.has(to) || !responsiveness.isSilent(to, pingAfterMs)) continue;
      const deadline = now + options.hintAfterMs + links.roundTripMs(to);
      void this.call({ to, keyspaceId: 0, message: { type: 'ping' }, deadline });
    }
  }

  #isRelayLate({ at, by, isAwaited }: NonNullable<OpenRequest['relayed']>, now: number): boolean {
    const { links, options, responsiveness } = this.#parts;
    // A repeated request would only wait behind the first one, which is still queued on the link.
    if (links.mayBeQueued(by, at)) return false;
    const waits = isAwaited || responsiveness.hasRead(by, at) ? 1 : slowRelayWaits;
    return now >= at + waits * options.hintAfterMs + links.roundTripMs(by);
  }

  /** Sends relayed requests again without the relay, which is unreachable or late and may never have forwarded them. */
  #resendDirectly(matches: (relayed: NonNullable<OpenRequest['relayed']>) => boolean): void {
    for (const open of this.#open.all()) {
      if (open.relayed === undefined || !matches(open.relayed)) continue;
      // A hint need not be resent. It stays stored, and its next replay first asks whether the owner still lacks the write.
      if ('background' in open.request.message) continue;
      this.#open.delete(open);
      this.ask(asRetry(open.request));
    }
  }

  #end(matches: (open: OpenRequest) => boolean, reason: string): void {
    const ended = this.#open.all().filter(matches);
    for (const open of ended) this.#open.delete(open);
    this.#fail(ended, reason, 0);
  }

  #fail(ended: readonly OpenRequest[], reason: string, from: number): void {
    const to = from + failuresPerBatch;
    for (const { request } of ended.slice(from, to)) request.failed('unreachable', reason);
    if (to < ended.length) this.#parts.timers.set(batchPauseMs, () => this.#isStopped || this.#fail(ended, reason, to));
  }
}

/** The relay may have forwarded the write. So a refusal of the second try no longer means that nothing was done. */
function asRetry(request: PeerRequest): PeerRequest {
  const { to, message, keyspaceId, epoch, deadline, origin } = request;
  return {
    to,
    message,
    keyspaceId,
    epoch,
    deadline,
    origin,
    answered: (answer) => request.answered(answer),
    failed: (_, reason) => request.failed('unreachable', reason),
  };
}

function isAboutKeys(message: Message): boolean {
  return 'key' in message || message.type === 'replica-write-many';
}

/** Passes a member's answer to its request. */
export function endRequest(request: PeerRequest, answer: Message): void {
  if (answer.type === 'error') request.failed(refusals.has(answer.code) ? 'refused' : 'unreachable', answer.code);
  else request.answered(answer as AnswerTo<Question>);
}

/** These codes guarantee that the replica did nothing. After any other code it may have executed the request. */
const refusals: ReadonlySet<string> = new Set([
  'NOT_READY',
  busy,
  'NOT_AN_OWNER',
  'UNKNOWN_KEYSPACE',
  'EPOCH_TOO_OLD',
  'EPOCH_AHEAD',
  'EXPIRED',
  'WRONG_MODE',
  'MALFORMED',
  'DISK_FULL',
  'STORAGE_DAMAGED',
  'SIBLINGS_TOO_LARGE',
  'HINTS_FULL',
  'HINT_TOO_OLD',
]);
