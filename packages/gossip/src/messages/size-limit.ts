/**
 * Splits a message that is too large for the transport into several. Each part is a valid message of its own, so parts
 * may be lost or reordered. Sending a sample instead would make heartbeats arrive too irregularly to detect failures.
 */
import { utf8Length } from './bounded-text.ts';
import type { GossipMessage } from './gossip-message.ts';

/** The fraction of a message that suspects may fill. Every part of a split message repeats the suspects. */
const shareOfSuspects = 1 / 4;

export function sizeAsJson(message: GossipMessage): number {
  return utf8Length(JSON.stringify(message));
}

export class SizeLimit {
  readonly #maxBytes: number;
  readonly #sizeOf: (message: GossipMessage) => number;

  constructor(maxBytes: number, sizeOf: (message: GossipMessage) => number) {
    this.#maxBytes = maxBytes;
    this.#sizeOf = sizeOf;
  }

  get isSet(): boolean {
    return this.#maxBytes !== Number.POSITIVE_INFINITY;
  }

  allows(message: GossipMessage): boolean {
    return !this.isSet || this.#sizeOf(message) <= this.#maxBytes;
  }

  /**
   * Returns the parts in the order of sending, and the number of entries that fit into no message.
   * @param message if the message has to be split, its list of suspects may be truncated
   */
  split(message: GossipMessage): { readonly parts: GossipMessage[]; readonly omitted: number } {
    if (this.allows(message)) return { parts: [message], omitted: 0 };
    const whole = { ...message, suspects: this.#fewer(message) };
    const parts: GossipMessage[] = [];
    let omitted = 0;
    const add = (from: number, to: number): void => {
      const part = slice(whole, from, to);
      const size = this.#sizeOf(part);
      if (size <= this.#maxBytes) return void parts.push(part);
      if (to - from > 1) {
        const step = Math.ceil((to - from) / Math.max(2, Math.ceil(size / this.#maxBytes)));
        for (let start = from; start < to; start += step) add(start, Math.min(to, start + step));
        return;
      }
      // A single entry is still too large. Drop the suspects and then the summary, because an exchange works without them.
      const bare = { ...part, suspects: [] };
      const smaller = [bare, ...('summary' in bare ? [{ ...bare, summary: [] }] : [])].find((each) =>
        this.allows(each),
      );
      if (smaller === undefined) omitted += 1;
      else parts.push(smaller);
    };
    add(0, countEntries(whole));
    return { parts, omitted };
  }

  #fewer({ clusterId, suspects }: GossipMessage): readonly string[] {
    const sizeWith = (count: number): number =>
      this.#sizeOf({ type: 'gossip-ack2', clusterId, states: [], suspects: suspects.slice(0, count) });
    const room = sizeWith(0) + shareOfSuspects * this.#maxBytes;
    let count = suspects.length;
    while (count > 0 && sizeWith(count) > room) count >>= 1;
    return suspects.slice(0, count);
  }
}

/**
 * Counts the entries that can be split. The first digest of a syn is the sender's own, and is not counted because every part
 * repeats it.
 */
function countEntries(message: GossipMessage): number {
  if (message.type === 'gossip-syn') return message.digests.length - 1;
  if (message.type === 'gossip-ack2') return message.states.length;
  return message.states.length + message.digests.length + (message.summary === undefined ? 0 : 1);
}

/** Returns a copy of the message with only the entries from index `from` up to `to`. */
function slice(message: GossipMessage, from: number, to: number): GossipMessage {
  const isWhole = to - from === countEntries(message);
  if (isWhole) return message;
  switch (message.type) {
    case 'gossip-syn': {
      const digests = [...message.digests.slice(0, 1), ...message.digests.slice(from + 1, to + 1)];
      // The empty summary stops the peer from replying with the states of all members that this part omits.
      return { ...message, digests, summary: [] };
    }
    case 'gossip-ack': {
      const { states, digests, summary } = message;
      const [first, end] = [Math.max(0, from - states.length), Math.max(0, to - states.length)];
      // The summary comes last, because the peer can read it only after it has merged the states.
      const rest = summary && { summary: end > digests.length ? summary : [] };
      return { ...message, states: states.slice(from, to), digests: digests.slice(first, end), ...rest };
    }
    case 'gossip-ack2':
      return { ...message, states: message.states.slice(from, to) };
  }
}
