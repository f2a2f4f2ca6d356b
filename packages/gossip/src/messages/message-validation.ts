/**
 * Validates every incoming message. A message passes as a whole, as a copy made of checked fields, or it is refused as
 * a whole and changes nothing. Counts are checked before any entry is read, so a false length allocates nothing. Each
 * field is read exactly once, so a getter cannot return one value to the check and another to the use.
 */
import { isBoundedText } from './bounded-text.ts';
import { gossipLimits } from './gossip-limits.ts';
import type { GossipMessage, GroupSummary } from './gossip-message.ts';
import { type Digest, isMemberStatus, type MemberState } from './member-state.ts';

/** The receiver's knowledge, against which a message is checked. */
export interface ValidationContext {
  readonly clusterId: string;
  readonly maxGenerationJump: number;
  /** Returns the known version of a member, or (0, 0) if the member is unknown. The limits on version jumps apply relative to it. */
  versionOf(id: string): { readonly generation: number; readonly heartbeat: number };
}

/** Why a message, or a part of it, was refused. */
export type RefusalReason =
  /** The input does not have the shape of a gossip message. */
  | 'malformed'
  /** The message has more entries than the limits allow. */
  | 'oversized'
  /** The message belongs to another cluster. */
  | 'foreign-cluster'
  /** A member's generation has risen by more than `maxGenerationJump`. */
  | 'generation-jump'
  /** A member's heartbeat has risen by more than `gossipLimits.heartbeatJump`. */
  | 'heartbeat-jump'
  /** The sender has the id of this member. */
  | 'own-id'
  /** The sender was forgotten and shows no higher generation. */
  | 'forgotten-sender'
  /** The table is full. Known members were merged, and unknown ones were ignored. */
  | 'table-full';

export interface Refusal {
  readonly outcome: 'refused';
  readonly reason: RefusalReason;
  /** Names the invalid field. The text is short, whatever the message contains. */
  readonly detail: string;
}

export type Validation = { readonly outcome: 'valid'; readonly message: GossipMessage } | Refusal;

/** Checks and copies `input`. Never throws, even if a getter of the input throws. */
export function validateMessage(input: unknown, context: ValidationContext): Validation {
  const reader = new MessageReader(context);
  try {
    return { outcome: 'valid', message: reader.read(input) };
  } catch {
    // The thrown value is not inspected: a hostile input may throw something that throws again.
    return reader.refusal ?? refused('malformed', 'reading the message failed');
  }
}

export function refused(reason: RefusalReason, detail: string): Refusal {
  return { outcome: 'refused', reason, detail };
}

type Fields = Readonly<Record<string, unknown>>;
type ListName = 'digests' | 'states' | 'summary' | 'suspects';

/** Reads one message, up to the first invalid field. */
class MessageReader {
  readonly #context: ValidationContext;
  /** Why reading stopped early; null while nothing is wrong. */
  refusal: Refusal | null = null;

  constructor(context: ValidationContext) {
    this.#context = context;
  }

  read(input: unknown): GossipMessage {
    if (!isObject(input)) return this.#refuse('malformed', 'message');
    const { type, clusterId } = input;
    if (!isBoundedText(clusterId, gossipLimits.idBytes)) return this.#refuse('malformed', 'clusterId');
    if (clusterId !== this.#context.clusterId) return this.#refuse('foreign-cluster', 'clusterId');
    switch (type) {
      case 'gossip-syn': {
        const digests = this.#digests(input);
        return { type, clusterId, digests, suspects: this.#suspects(input), ...this.#summary(input) };
      }
      case 'gossip-ack': {
        const digests = this.#digests(input);
        const states = this.#states(input);
        return { type, clusterId, digests, states, suspects: this.#suspects(input), ...this.#summary(input) };
      }
      case 'gossip-ack2':
        return { type, clusterId, states: this.#states(input), suspects: this.#suspects(input) };
      default:
        return this.#refuse('malformed', 'type');
    }
  }

  #digests(input: Fields): Digest[] {
    const seen = new Set<string>();
    return this.#list(input, 'digests', (item, at) => this.#version(item, at, seen));
  }

  #states(input: Fields): MemberState[] {
    const seen = new Set<string>();
    return this.#list(input, 'states', (item, at) => {
      const { id, generation, heartbeat } = this.#version(item, at, seen);
      const { status, address } = item as Fields;
      if (!isMemberStatus(status)) return this.#refuse('malformed', `${at}.status`);
      if (!isBoundedText(address, gossipLimits.addressBytes)) return this.#refuse('malformed', `${at}.address`);
      return { id, generation, heartbeat, status, address };
    });
  }

  #suspects(input: Fields): string[] {
    return this.#list(input, 'suspects', (id, at) => {
      return isBoundedText(id, gossipLimits.idBytes) ? id : this.#refuse('malformed', at);
    });
  }

  #summary({ summary }: Fields): { summary?: GroupSummary[] } {
    if (summary === undefined) return {};
    return { summary: this.#list({ summary }, 'summary', (item, at) => this.#group(item, at)) };
  }

  #group(item: unknown, at: string): GroupSummary {
    if (!isObject(item)) return this.#refuse('malformed', at);
    const { hash, digits: given } = item;
    if (!isCounter(hash)) return this.#refuse('malformed', `${at}.hash`);
    if (!Array.isArray(given)) return this.#refuse('malformed', `${at}.digits`);
    const { length } = given;
    if (length > gossipLimits.digits) return this.#refuse('oversized', `${at}.digits`);
    const digits: number[] = [];
    for (let index = 0; index < length; index += 1) {
      const digit: unknown = given[index];
      if (!isCounter(digit) || digit > 7) return this.#refuse('malformed', `${at}.digits[${index}]`);
      digits.push(digit);
    }
    return { hash, digits };
  }

  /**
   * Reads an id and its version. Each id may appear only once, because repeats could evade the limits on version jumps in small
   * steps.
   */
  #version(item: unknown, at: string, seen: Set<string>): Digest {
    if (!isObject(item)) return this.#refuse('malformed', at);
    const { id, generation, heartbeat } = item;
    if (!isBoundedText(id, gossipLimits.idBytes)) return this.#refuse('malformed', `${at}.id`);
    if (seen.has(id)) return this.#refuse('malformed', `${at}.id repeated`);
    seen.add(id);
    if (!isCounter(generation)) return this.#refuse('malformed', `${at}.generation`);
    if (!isCounter(heartbeat)) return this.#refuse('malformed', `${at}.heartbeat`);
    const known = this.#context.versionOf(id);
    if (generation - known.generation > this.#context.maxGenerationJump) {
      return this.#refuse('generation-jump', `${at}.generation`);
    }
    const heardBefore = generation === known.generation ? known.heartbeat : 0;
    if (generation >= known.generation && heartbeat - heardBefore > gossipLimits.heartbeatJump) {
      return this.#refuse('heartbeat-jump', `${at}.heartbeat`);
    }
    return { id, generation, heartbeat };
  }

  /** Reads the length once, and checks it against the limit before reading any entry. */
  #list<Item>(input: Fields, name: ListName, read: (item: unknown, at: string) => Item): Item[] {
    const items = input[name];
    if (!Array.isArray(items)) return this.#refuse('malformed', name);
    const { length } = items;
    if (length > gossipLimits[name]) return this.#refuse('oversized', name);
    const list: Item[] = [];
    for (let index = 0; index < length; index += 1) list.push(read(items[index], `${name}[${index}]`));
    return list;
  }

  #refuse(reason: RefusalReason, detail: string): never {
    this.refusal = refused(reason, detail);
    throw new Error(detail);
  }
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

function isCounter(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
