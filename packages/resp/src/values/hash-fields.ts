/** The fields of a hash in their stored form: the bytes that were read, and the changes since. Unchanged fields stay encoded. */
import { isUtf8 } from 'node:buffer';
import { ReplyError } from '../protocol/reply.ts';
import { HashIndex } from './hash-index.ts';

type Pair = [field: string, value: string];

/** Parsing a shorter value is quicker than building its index. */
const minIndexedBytes = 1024;
const comma = Buffer.from(',');

export class HashFields {
  readonly #index: HashIndex | undefined;
  /** The pairs of the index that have changed, by their number. An undefined value is removed. */
  readonly #changed = new Map<number, readonly [field: string, value: string | undefined]>();
  /** The fields that the index lacks. */
  readonly #others: Map<string, string>;
  #removed = 0;

  constructor(pairs: Iterable<Readonly<Pair>> = [], index?: HashIndex) {
    this.#others = new Map(pairs);
    this.#index = index;
  }

  /** @throws ReplyError if the value is not a JSON object of strings */
  static decode(value: Uint8Array): HashFields {
    const index = value.length < minIndexedBytes ? undefined : HashIndex.of(value);
    return new HashFields(index === undefined ? parse(value) : [], index);
  }

  get size(): number {
    return (this.#index?.size ?? 0) - this.#removed + this.#others.size;
  }

  get(field: string): string | undefined {
    const pair = this.#index?.find(field);
    if (pair === undefined) return this.#others.get(field);
    const changed = this.#changed.get(pair);
    return changed === undefined ? this.#index?.valueAt(pair) : changed[1];
  }

  /** @param value undefined removes the field */
  set(field: string, value: string | undefined): void {
    const pair = this.#index?.find(field);
    if (pair !== undefined) {
      const wasRemoved = this.#changed.has(pair) && this.#changed.get(pair)?.[1] === undefined;
      this.#removed += Number(value === undefined) - Number(wasRemoved);
      this.#changed.set(pair, [field, value]);
    } else if (value === undefined) this.#others.delete(field);
    else this.#others.set(field, value);
  }

  pairs(): Pair[] {
    if (this.#index === undefined) return [...this.#others];
    return parse(this.#changed.size + this.#others.size === 0 ? this.#index.bytes : this.encode());
  }

  encode(): Uint8Array {
    const others = Array.from(this.#others, jsonOf).join(',');
    const index = this.#index;
    if (index === undefined) return Buffer.from(`{${others}}`);
    const parts: Buffer[] = [];
    let next = 0;
    for (const [pair, [field, value]] of [...this.#changed].sort(([a], [b]) => a - b)) {
      if (next < pair) parts.push(index.jsonOf(next, pair), comma);
      if (value !== undefined) parts.push(Buffer.from(jsonOf([field, value])), comma);
      next = pair + 1;
    }
    if (next < index.size) parts.push(index.jsonOf(next, index.size), comma);
    if (others !== '') parts.push(Buffer.from(others), comma);
    return Buffer.concat([Buffer.from('{'), ...parts.slice(0, -1), Buffer.from('}')]);
  }
}

function jsonOf([field, value]: Pair): string {
  return `${JSON.stringify(field)}:${JSON.stringify(value)}`;
}

/** A client of another protocol can store anything under the content type of a hash. */
function parse(value: Uint8Array): Pair[] {
  const object = isUtf8(value)
    ? parseJson(Buffer.from(value.buffer, value.byteOffset, value.length).toString())
    : undefined;
  if (typeof object === 'object' && object !== null && !Array.isArray(object)) {
    const pairs = Object.entries(object as Record<string, unknown>);
    if (pairs.every((pair): pair is Pair => typeof pair[1] === 'string')) return pairs;
  }
  throw new ReplyError('the value has the content type of a hash, but is not a JSON object of strings');
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
