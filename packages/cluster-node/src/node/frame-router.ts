/** Hands each frame of another member to the part of this one that it is for. */
import { decodeTraced, isReply, type Message, type RelayedWrite, type TracedFrame, WireError } from '@kv/wire';
import { busy, refusal } from '../base/refusals.ts';
import { isFormer } from '../cluster/topology/places.ts';
import type { Parts } from './parts.ts';

/**
 * Takes in a complete frame. One that is malformed or not expected changes nothing.
 * @param hasLeft whether this member has left the cluster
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
  if (hasLeft) refuse(parts, from, frame);
  else route(parts, from, frame);
}

/** This member has left. It refuses requests, and only tells its topology. Answers still end the requests that it had under way. */
function refuse(parts: Parts, from: string, frame: TracedFrame): void {
  const { header, message } = frame;
  if (isReply(message)) parts.peers.receiveReply(from, header.operationId, message);
  else if (message.type === 'topology-request') serve(parts, from, frame);
  else decline(parts, from, frame, 'this member has left the cluster');
}

/** Tells the member that waits for an answer that nothing was done. */
function decline(parts: Parts, from: string, { header, message }: TracedFrame, reason: string): void {
  // The answer to a write that another member handed on is for its coordinator.
  const asker = message.type === 'relayed-write' ? message.coordinator : from;
  reply(parts, asker, header.operationId, refusal('NOT_READY', reason));
}

function route(parts: Parts, from: string, frame: TracedFrame): void {
  const { follower, membership, peers, store } = parts;
  const { header, message } = frame;
  if (isFormer(store.current, from)) return dismiss(parts, from, frame);
  // What tells of an epoch needs not be asked for it.
  if (message.type !== 'topology-adopt') follower.noteEpoch(from, header.epoch);
  switch (message.type) {
    case 'gossip-syn':
    case 'gossip-ack':
    case 'gossip-ack2':
      return membership.receive(from, message, header.operationId);
    case 'lives':
      return membership.receiveIncarnations(from, message);
    case 'topology':
      if (!peers.receiveReply(from, header.operationId, message)) store.adopt(message);
      return;
    default:
      if (!membership.sharesQuorumWith(from)) holdOff(parts, from, frame);
      else if (message.type === 'relayed-write') relay(parts, frame, message);
      else if (isReply(message)) peers.receiveReply(from, header.operationId, message);
      else serve(parts, from, frame);
  }
}

/** The sender may know that this member's folder is an older copy. Until it has checked this start, the two share no quorum. */
function holdOff(parts: Parts, from: string, frame: TracedFrame): void {
  const { header, message } = frame;
  if (isReply(message))
    parts.peers.receiveReply(from, header.operationId, message.type === 'error' ? message : tooEarly);
  else decline(parts, from, frame, 'this member has not heard yet what the sender remembers of it');
}

/** Ends a request whose answer does not count. The member may have done what it was asked for. */
const tooEarly = refusal('NOT_GREETED', 'it has not said yet what it remembers of this member');

/**
 * Tells a former member the topology: it may not have heard that it has left, and stops once it has. Its requests are refused, and its
 * answers do not count. Whoever waits for one of these hears so at once.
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

/** Ends a request whose answer does not count. The former member may have done what it was asked for. */
const notCounted = refusal('NOT_A_MEMBER', 'it has left the cluster');

/** Hands it on, and serves it as if it came from its coordinator. */
function relay(parts: Parts, frame: TracedFrame, { coordinator, others, ...write }: RelayedWrite): void {
  const { follower, peers } = parts;
  const { header, traceparent } = frame;
  const forward = (): void => {
    for (const { member, operationId } of others) {
      // The coordinator soon asks those itself that did not get it.
      if (peers.isFull(member)) continue;
      peers.send(member, { coordinator, others: [], ...write }, { traceparent, ...header, operationId });
    }
  };
  // They ask this member for an epoch that they do not know.
  follower.hold(header.epoch, forward, forward);
  serve(parts, coordinator, { ...frame, message: { ...write, type: 'replica-write' } });
}

/** What was planned with an epoch that is not known here waits for it; if it does not come, it is refused. */
function serve(parts: Parts, from: string, { header, message, traceparent }: TracedFrame): void {
  const { clock, follower, server } = parts;
  const { keyspaceId, epoch, operationId, deadlineMs } = header;
  const deadline = deadlineMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + deadlineMs;
  const asked = { from, keyspaceId, epoch, message, deadline, traceparent, isRepair: false };
  const returnsValues = server.returnsValues(message);
  const begin = (): void => server.serve(asked, (answer) => reply(parts, from, operationId, answer, returnsValues));
  if (keyspaceId === 0) begin();
  else follower.hold(epoch, begin, begin);
}

function reply(parts: Parts, to: string, operationId: number, answer: Message, returnsValues = false): void {
  const { peers, counters } = parts;
  if (answer.type === 'error') counters.replicaRefusals += 1;
  // Nobody waits for an answer to what has no number.
  if (operationId === 0) return;
  const isDropped = returnsValues && answer.type !== 'error' && peers.isFull(to);
  peers.send(to, isDropped ? tooMuchWaits : answer, { operationId });
}

const tooMuchWaits = refusal(busy, 'too much waits to be sent to this member already');
