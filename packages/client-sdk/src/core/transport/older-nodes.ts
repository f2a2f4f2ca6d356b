/** Messages for older nodes. A node refuses a message that has a field it does not know, so that field is left out. */
import { features, type Message, type PutSibling, splitTrace, unpackQuorum } from '@kv/wire';
import { hasBounds, lockContentType, webFeatures } from '@kv/wire/internal';
import { KvError } from '../values/errors.ts';

/**
 * Adapts a message to a node with these features. The build for the web leaves this out, because only releases from 0.3.0 on take
 * WebSockets. So a feature of a later release goes into {@link withoutRelease5}.
 * @throws Error if the adapted message would mean something else
 */
export function understoodWith(known: number, message: Message): Message {
  if (message.type === 'change' && message.to.type === 'add') {
    const needed = message.to.ttlMs === undefined ? features.increments : features.sums;
    if ((known & needed) === 0)
      throw new AdditionNotSupported('the node runs an earlier version, which cannot make this addition');
  }
  if ('waitMs' in message && (known & features.watches) === 0)
    throw new Error('watches need release 0.3.0 on all nodes');
  if (
    message.type === 'change' &&
    message.to.type === 'put' &&
    message.to.contentType === lockContentType &&
    (known & features.watches) === 0
  )
    throw new KvError('MEMBERS_TOO_OLD', 'locks need release 0.3.0 on all nodes');
  if (message.type === 'scan' && message.order !== undefined && (known & features.orderedScans) === 0) {
    const remedy = 'upgrade all nodes, or scan without an order';
    throw new KvError('MEMBERS_TOO_OLD', `the release on this node has no ordered scans: ${remedy}`);
  }
  if ((message.type === 'atomic-change' || message.type === 'atomic-read') && (known & features.intents) === 0) {
    throw new KvError('MEMBERS_TOO_OLD', 'the release on this node has no atomic changes and reads: upgrade all nodes');
  }
  if (message.type === 'topology-request' && (known & features.spreads) === 0) return { type: message.type };
  if ((known & features.watches) === 0) {
    if (message.type === 'topology-request' && message.journals === true) return { type: message.type, spread: true };
    if (
      message.type === 'change-keyspace' &&
      'settings' in message.change &&
      message.change.settings.changesKeptMs !== undefined
    ) {
      throw new Error('changesKeptMs needs release 0.3.0 on all nodes');
    }
  }
  const sent = message.type === 'put-sibling' && message.retry === true ? asRetry(known, message) : message;
  const asked = (known & features.centres) === 0 ? withoutCentres(sent) : sent;
  const understood = (known & features.mortalSiblings) === 0 ? withoutMortalSiblings(asked) : asked;
  if ((known & features.deadlines) !== 0 || !('deadline' in understood)) return understood;
  // This node counts the time to live from the arrival of the request.
  const { deadline: _, ...rest } = understood;
  return rest;
}

/** Both builds use it. @throws Error if the message needs release 0.7.0, and the node runs an earlier one */
export function checkRelease7(known: number, { type }: Message): void {
  if (type === 'ordered-changes' && (known & webFeatures.release7) === 0)
    throw new Error(`${type} needs release 0.7.0`);
}

/** Adapts a message to a node of release 0.4.0. Both builds use it. */
export function withoutRelease5(known: number, message: Message): Message {
  if ((known & webFeatures.release5) !== 0 || message.type !== 'changes') return message;
  const { wantsUnreadable: _, ...poll } = message;
  return poll;
}

/** Adapts a message to a node of release 0.3.0. Both builds use it. @throws KvError MEMBERS_TOO_OLD */
export function withoutRelease4(known: number, message: Message): Message {
  if ((known & webFeatures.release4) !== 0) return message;
  const writes = message.type === 'atomic-change' ? message.parts : message.type === 'change' ? [message] : [];
  if (writes.some(({ to }) => hasBounds(to))) throw new KvError('MEMBERS_TOO_OLD', 'min and max need release 0.4.0');
  if (message.type !== 'change') return message;
  const { wantsTurn: _, ...change } = message;
  return change;
}

/** Returns the part of a trace that a node with these features accepts, or undefined if it accepts none. */
export function traceWith(known: number, trace: string): string | undefined {
  if ((known & webFeatures.traceStates) !== 0) return trace;
  return (known & webFeatures.traces) === 0 ? undefined : splitTrace(trace).traceparent;
}

/** The node cannot make this addition. The client must read the number and write the sum. */
export class AdditionNotSupported extends Error {}

function asRetry(known: number, { retry: _, ...write }: PutSibling): PutSibling {
  return (known & features.siblingRetries) === 0 ? write : { expiry: {}, ...write, retry: true };
}

/** For a node that counts all replicas together, whatever their data centre. */
function withoutCentres(message: Message): Message {
  if (message.type === 'change-keyspace' && 'spread' in message.change && message.change.spread !== undefined) {
    throw new Error('the node runs an earlier version, which does not count replicas by data centre');
  }
  if ('r' in message && message.r !== undefined) return { ...message, r: unpackQuorum(message.r).number };
  if ('w' in message && message.w !== undefined) return { ...message, w: unpackQuorum(message.w).number };
  return message;
}

function withoutMortalSiblings(message: Message): Message {
  switch (message.type) {
    case 'get-siblings': {
      const { deadlines: _, ...rest } = message;
      return rest;
    }
    case 'scan': {
      const { siblings: _, ...rest } = message;
      return rest;
    }
    case 'put-sibling':
      if (message.expiry === undefined) return message;
      throw new Error('the node runs version 0.1.0, in which siblings have no time to live');
    default:
      return message;
  }
}
