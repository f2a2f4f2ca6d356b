/**
 * Asks nodes for values as they store them, and decompresses those in their answers. The rest of the client sees only plain values. A
 * bundle for browsers leaves this out.
 */
import { type FoundSiblings, type KeyState, maxFrameBytes, type Message, type PackedState } from '@kv/wire';
import { decodeFoundSiblings, encodeFoundSiblings, packingOfMeta, plainMeta, valueCodecs } from '@kv/wire/internal';
import type { ClientPorts, Transport } from './ports.ts';
import { isLoopback } from './target.ts';

type Decompress = NonNullable<ClientPorts['decompress']>;

/** The fields of an answer, or of one of its entries, that hold a value. */
interface Entry {
  readonly meta?: Uint8Array | undefined;
  readonly value?: Uint8Array | undefined;
}

export class Compression {
  readonly #decompress: Decompress;
  readonly #isAlwaysOn: boolean;

  /** @param isAlwaysOn false leaves out nodes on loopback, where fewer bytes save less than the decompression costs */
  constructor(decompress: Decompress, isAlwaysOn: boolean) {
    this.#decompress = decompress;
    this.#isAlwaysOn = isAlwaysOn;
  }

  /** Returns the codecs for the hello to the node at this address. */
  codecsAt(address: string): readonly number[] {
    return this.#isAlwaysOn || !isLoopback(address) ? [valueCodecs.zstd] : [];
  }

  /**
   * Returns the answer with plain values. The given answer must not be read afterwards, because the transport may reuse its memory.
   * @throws if a value does not decompress to its length
   */
  plainAnswer(answer: Message, request: Message | undefined, transport: Pick<Transport, 'release'>): Message {
    switch (answer.type) {
      case 'get-reply': {
        if (answer.found === 'absent' || answer.value === undefined) return answer;
        const plain = this.#plainEntry(answer);
        if (plain !== answer) transport.release?.(answer.value);
        return plain;
      }
      case 'siblings':
        return this.#plainSiblings(answer);
      case 'atomic-read-reply':
        return { ...answer, entries: answer.entries.map((entry) => this.#plainEntry(entry)) };
      case 'scan-reply': {
        const hasSiblings = request?.type === 'scan' && request.siblings === true;
        const entries = answer.entries.map((entry) => (hasSiblings ? this.#plainSet(entry) : this.#plainEntry(entry)));
        return { ...answer, entries };
      }
      case 'watch-reply':
        return { ...answer, states: this.#plainStates(answer.states, answer.packed) };
      case 'changes-reply':
        return { ...answer, states: this.#plainStates(answer.states, answer.packed) };
      default:
        return answer;
    }
  }

  /** Returns the entry itself if it is plain, and otherwise one whose meta and value share no memory with it. */
  #plainEntry<Found extends Entry>(entry: Found): Found {
    const { meta, value } = entry;
    if (meta === undefined || value === undefined) return entry;
    const { codec, rawLength } = packingOfMeta(meta);
    if (codec === valueCodecs.plain) return entry;
    return { ...entry, meta: plainMeta(meta), value: this.#plainValue(value, rawLength) };
  }

  /** In a keyspace with siblings, the value of a scanned entry encodes all of them. */
  #plainSet<Found extends Entry>(entry: Found): Found {
    const found = entry.value && decodeFoundSiblings(entry.value);
    const plain = found && this.#plainSiblings(found);
    return plain === undefined || plain === found ? entry : { ...entry, value: encodeFoundSiblings(plain) };
  }

  #plainStates<State extends KeyState>(states: readonly State[], packed: readonly PackedState[] = []): State[] {
    const plain = [...states];
    for (const { at, rawLength } of packed) {
      const state = states[at] as State;
      const values = state.values.map((each) => ({ ...each, value: this.#plainValue(each.value, rawLength) }));
      plain[at] = { ...state, values };
    }
    return plain;
  }

  #plainSiblings<Found extends FoundSiblings>(found: Found): Found {
    if (found.siblings.every(({ codec }) => codec === valueCodecs.plain)) return found;
    const siblings = found.siblings.map((sibling) =>
      sibling.codec === valueCodecs.plain
        ? sibling
        : { ...sibling, codec: valueCodecs.plain, value: this.#plainValue(sibling.value, sibling.rawLength) },
    );
    return { ...found, siblings };
  }

  #plainValue(bytes: Uint8Array, rawLength: number): Uint8Array {
    if (rawLength > maxFrameBytes) throw new RangeError(`a value must fit into a frame, got ${rawLength} bytes`);
    let cause: unknown;
    try {
      const value = this.#decompress(bytes, rawLength);
      if (value.length === rawLength) return value;
    } catch (error) {
      cause = error;
    }
    throw new RangeError(`a value does not decompress to its ${rawLength} bytes`, { cause });
  }
}
