/** Messages for older nodes. A node refuses a message that has a field it does not know, so that field is left out. */
import { features, type Message, type PutSibling, splitTrace, unpackQuorum } from '@kv/wire';

/**
 * The message as a node with these features takes it.
 * @throws Error where it would do something else than was asked for
 */
export function understoodWith(known: number, message: Message): Message {
  if (message.type === 'change' && message.to.type === 'add') {
    const needed = message.to.ttlMs === undefined ? features.increments : features.sums;
    if ((known & needed) === 0)
      throw new CannotCount('the node runs an earlier version, which cannot make this addition');
  }
  if (message.type === 'topology-request' && (known & features.spreads) === 0) return { type: message.type };
  const sent = message.type === 'put-sibling' && message.retry === true ? asRetry(known, message) : message;
  const asked = (known & features.centres) === 0 ? withoutCentres(sent) : sent;
  const understood = (known & features.mortalSiblings) === 0 ? withoutMortalSiblings(asked) : asked;
  if ((known & features.deadlines) !== 0 || !('deadline' in understood)) return understood;
  // It counts the time to live from when it is asked.
  const { deadline: _, ...rest } = understood;
  return rest;
}

/** As much of a trace as a node with these features takes; undefined if it takes none. */
export function traceWith(known: number, trace: string): string | undefined {
  if ((known & features.traceStates) !== 0) return trace;
  return (known & features.traces) === 0 ? undefined : splitTrace(trace).traceparent;
}

/** What was to be added is to be written as a sum. */
export class CannotCount extends Error {}

function asRetry(known: number, { retry: _, ...write }: PutSibling): PutSibling {
  return (known & features.siblingRetries) === 0 ? write : { expiry: {}, ...write, retry: true };
}

/** It counts all copies together, wherever they are. */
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
