/** Rewrites messages for members of earlier releases, which refuse a field or a form that they do not know. */
import {
  decodeRegisterValue,
  encodeRegisterValue,
  entryWithoutSums,
  features,
  longEntry,
  type Message,
  type RegisterValue,
  splitTrace,
  withoutSums,
} from '@kv/wire';
import type { Handshake } from './handshake.ts';

/** Returns the message in a form that the member understands. Usually this is the same object. */
export function downgradeFor(member: string, handshake: Pick<Handshake, 'knowsFeature'>, message: Message): Message {
  if ('background' in message)
    return handshake.knowsFeature(member, features.backgroundRequests, false) ? message : inForeground(message);
  if (handshake.knowsFeature(member, features.shortRegisters | features.sums, false)) return message;
  const plain = stripSums(message);
  return handshake.knowsFeature(member, features.shortRegisters, false) ? plain : inLongForm(plain);
}

function inForeground(message: Message & { readonly background?: boolean }): Message {
  const plain = { ...message };
  delete plain.background;
  return plain;
}

/** Returns the part of the trace context that the member understands, or `undefined`. */
export function traceFor(
  member: string,
  handshake: Pick<Handshake, 'knowsFeature'>,
  trace: string,
): string | undefined {
  if (handshake.knowsFeature(member, features.traceStates, false)) return trace;
  return handshake.knowsFeature(member, features.traces, false) ? splitTrace(trace).traceparent : undefined;
}

/**
 * Acceptors may differ in the sums that they remember: a lost sum changes no value, and no operation is applied twice
 * because of it.
 */
function stripSums(message: Message): Message {
  switch (message.type) {
    case 'accept': {
      const register = registerIn(message.value);
      const plain = withoutSums(register);
      return plain === register ? message : { ...message, value: encodeRegisterValue(plain) };
    }
    case 'prepare-reply':
      if (message.outcome !== 'promised' || message.accepted === undefined) return message;
      return { ...message, accepted: { ...message.accepted, value: withoutSums(message.accepted.value) } };
    case 'register-query-reply':
      if (message.accepted?.value === undefined) return message;
      return { ...message, accepted: { ...message.accepted, value: withoutSums(message.accepted.value) } };
    case 'copied-range':
    case 'replica-scan-reply':
      return { ...message, entries: message.entries.map(entryWithoutSums) };
    default:
      return message;
  }
}

function inLongForm(message: Message): Message {
  if (message.type === 'accept') return { ...message, value: registerIn(message.value) };
  if (message.type !== 'copied-range' && message.type !== 'replica-scan-reply') return message;
  return { ...message, entries: message.entries.map(longEntry) };
}

function registerIn(value: RegisterValue | Uint8Array): RegisterValue {
  return value instanceof Uint8Array ? decodeRegisterValue(value) : value;
}
