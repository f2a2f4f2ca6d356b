/**
 * Routes each frame from another member: gossip to the membership, replies to the waiting calls, and requests to
 * `MemberServer`.
 */
import { type Message, type RelayedWrite, WireError } from '@kv/wire';
import { decodeTraced, framesIn, isReply, type TracedFrame } from '@kv/wire/internal';
import { busy, refusal } from '../base/refusals.ts';
import { expired, hasExpiredInSocket } from '../cluster/calls/expired-frames.ts';
import { isSwamped } from '../cluster/calls/swamped.ts';
import { isFormer } from '../cluster/topology/places.ts';
import type { Parts } from './parts.ts';

/**
 * Handles a complete frame. A malformed or unexpected frame changes nothing.
 * @param hasLeft true if this member has left the cluster
 */
export function receiveFrame(parts: Parts, from: string, bytes: Uint8Array, hasLeft: boolean): void {
  const { counters, faults, hlc } = parts;
  counters.framesReceived += 1;
  let frame: TracedFrame;
  try {
    frame = decodeTraced(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    counters.framesRefused += 1;
    faults.report('frame-refused', { from, code: error.code }, { reason: error.message });
    return;
  }
  hlc.merge(frame.header.stamp);
  if (frame.message.type !== 'member-page') return receive(parts, from, frame, hasLeft);
  for (const { header, message } of framesIn(frame)) receive(parts, from, { header, message, isPaged: true }, hasLeft);
}

interface ReceivedFrame extends TracedFrame {
  /** True for a part of a page. Its reply may share a page too. */
  readonly isPaged?: boolean;
}

function receive(parts: Parts, from: string, frame: ReceivedFrame, hasLeft: boolean): void {
  if (isReply(frame.message)) parts.responsiveness.replied(from, frame.header.deadlineMs);
  if (hasLeft) refuse(parts, from, frame, 'this node has left the cluster');
  else route(parts, from, frame);
}

/**
 * A member that has left or stepped back refuses all requests except those for its topology. Replies still complete its pending calls.
 */
function refuse(parts: Parts, from: string, frame: TracedFrame, reason: string): void {
  const { header, message } = frame;
  if (isReply(message)) parts.peers.receiveReply(from, header.operationId, message);
  else if (message.type === 'topology-request' || message.type === 'topology-delta-request') serve(parts, from, frame);
  else decline(parts, from, frame, reason);
}

/** Refuses a request, so that its sender knows that nothing was done. */
function decline(parts: Parts, from: string, { header, message }: TracedFrame, reason: string): void {
  // The reply to a relayed write goes to its coordinator.
  const recipient = message.type === 'relayed-write' ? message.coordinator : from;
  reply(parts, recipient, header.operationId, refusal('NOT_READY', reason));
}

function route(parts: Parts, from: string, frame: ReceivedFrame): void {
  const { follower, membership, peers, store } = parts;
  const { header, message } = frame;
  if (isFormer(store.current, from)) return dismiss(parts, from, frame);
  // These messages carry the new topology, so it need not be fetched.
  if (message.type !== 'topology-adopt' && message.type !== 'topology-delta-adopt')
    follower.noteEpoch(from, header.epoch);
  switch (message.type) {
    case 'gossip-syn':
    case 'gossip-ack':
    case 'gossip-ack2':
    case 'gossip-summary':
    case 'gossip-summary-ack':
      return membership.receive(from, message, header.operationId);
    case 'lives':
      return membership.receiveIncarnations(from, message);
    case 'health':
      return parts.health.receive(from, message);
    case 'padding':
      return;
    case 'broken-links':
      return parts.brokenLinks.receive(from, message);
    case 'redis-address':
      return parts.redisAddresses.receive(from, message);
    case 'topology':
      if (!peers.receiveReply(from, header.operationId, message)) store.adopt(message);
      return;
    case 'topology-delta':
      return void peers.receiveReply(from, header.operationId, message);
    default:
      if (!membership.sharesQuorumWith(from)) holdOff(parts, from, frame);
      else if (parts.health.refusal !== undefined) refuse(parts, from, frame, parts.health.refusal);
      else if (message.type === 'relayed-write') relay(parts, frame, message);
      else if (isReply(message)) peers.receiveReply(from, header.operationId, message);
      else serve(parts, from, frame);
  }
}

/**
 * Refuses the requests of a sender, and does not count its replies. The sender may know that this node runs on an older
 * copy of its data directory. Until this node has checked that with the sender, the two nodes share no quorum.
 */
function holdOff(parts: Parts, from: string, frame: TracedFrame): void {
  const { header, message } = frame;
  if (isReply(message))
    parts.peers.receiveReply(from, header.operationId, message.type === 'error' ? message : tooEarly);
  else
    decline(parts, from, frame, 'this node has not yet checked with the sender that its own data directory is current');
}

/** Fails a call whose reply does not count. The member may still have executed the request. */
const tooEarly = refusal(
  'NOT_GREETED',
  'the other node has not yet confirmed that the data directory of this node is current',
);

/**
 * Sends the topology to a former node, which may not know that it has left, and which stops when it learns that. Its
 * requests are refused. Its replies do not count, and fail the waiting calls at once.
 */
function dismiss(parts: Parts, former: string, frame: TracedFrame): void {
  const { peers, store } = parts;
  const { message } = frame;
  const { operationId } = frame.header;
  const isAsked = message.type === 'topology-request';
  peers.send(former, { type: 'topology', ...store.current.state }, { operationId: isAsked ? operationId : 0 });
  if (isReply(message)) peers.receiveReply(former, operationId, message.type === 'error' ? message : notCounted);
  else if (!isAsked) decline(parts, former, frame, 'only members of the cluster are served');
}

/** Fails a call whose reply does not count. The former member may still have executed the request. */
const notCounted = refusal('NOT_A_MEMBER', 'the other node has left the cluster');

/** Relays a write to the other owners in this data centre, and serves it as if its coordinator had sent it. */
function relay(parts: Parts, frame: TracedFrame, { coordinator, others, ...write }: RelayedWrite): void {
  const { follower, peers } = parts;
  const { header, traceparent } = frame;
  const origin = { traceparent, tenant: header.tenant };
  const forward = (): void => {
    for (const { member, operationId } of others) {
      // The coordinator soon sends the write directly to owners that did not get it.
      if (peers.isFull(member)) continue;
      peers.send(member, { coordinator, others: [], ...write }, { origin, ...header, operationId });
    }
  };
  // This member needs the epoch first, because the other owners will fetch it from here if they do not know it.
  follower.hold(header.epoch, forward, forward);
  serve(parts, coordinator, { ...frame, message: { ...write, type: 'replica-write' } });
}

/** A request from an unknown epoch waits for that topology. If the topology does not arrive, the request is refused. */
function serve(parts: Parts, from: string, { header, message, traceparent, isPaged }: ReceivedFrame): void {
  const { clock, follower, server } = parts;
  const { keyspaceId, epoch, operationId, deadlineMs, tenant } = header;
  if (hasExpiredInSocket(parts, header)) return reply(parts, from, operationId, expiredRefusal);
  if (keyspaceId !== 0 && deadlineMs !== 0 && isSwamped(parts, header)) return reply(parts, from, operationId, swamped);
  const deadline = deadlineMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + deadlineMs;
  const request = { from, keyspaceId, epoch, message, deadline, origin: { traceparent, tenant }, isRepair: false };
  const returnsValues = server.returnsValues(message);
  const begin = (): void =>
    server.serve(request, (answer) => reply(parts, from, operationId, answer, returnsValues, isPaged));
  if (keyspaceId === 0) begin();
  else follower.hold(epoch, begin, begin);
}

function reply(
  parts: Parts,
  to: string,
  operationId: number,
  answer: Message,
  returnsValues = false,
  isPaged = false,
): void {
  const { peers, counters } = parts;
  if (answer.type === 'error') counters.replicaRefusals += 1;
  // A message without an operation id expects no reply.
  if (operationId === 0) return;
  const isDropped = returnsValues && answer.type !== 'error' && peers.isFull(to);
  peers.send(to, isDropped ? sendQueueFull : answer, { operationId, isPaged });
}

const expiredRefusal = refusal(expired.code, expired.message);
const swamped = refusal(busy, 'this node is far behind with its work');
const sendQueueFull = refusal(busy, 'the send queue to the requesting node is full');
