/**
 * A write to one key. It gets its stamp and its deadline when it is first sent. The deadline stays the same if it gets
 * a new stamp.
 */
import type { Version } from '@kv/quorum';
import type { ChangeTo, Message, Put } from '@kv/wire';
import type { Judge, Request, RetryRules } from '../routing/request.ts';
import type { Route } from '../routing/topology-view.ts';
import type { WriteTime } from '../routing/write-clock.ts';
import type { EncodedValue } from '../values/value.ts';

/** A change that adds to the number stored at the key. */
export type Addition = Extract<ChangeTo, { readonly type: 'add' }>;

export interface Written {
  readonly key: Uint8Array;
  /** The value to store, or the addition to apply. `undefined` deletes the key. */
  readonly value: EncodedValue | Addition | undefined;
  /** The version of the write. Default: the next stamp of the client. */
  readonly version?: Version | undefined;
}

/** The deadline of a value. The object is empty if the value never expires, or if the nodes set its deadline. */
export type Expiry = Pick<Put, 'deadline'>;

/** Makes the messages for writes in keyspaces of one kind, and judges the answers. */
export interface WriteKind<Write extends Written, Result> {
  readonly message: (write: Write, version: Version, expiry: Expiry, route: Route) => Message;
  readonly judge: Judge<Result>;
  readonly rules?: RetryRules;
}

export class WriteRequest<Write extends Written, Result> implements Request<Result> {
  readonly kind = 'write';
  readonly to: Route;
  readonly #clock: WriteTime;
  readonly #write: Write;
  readonly #kind: WriteKind<Write, Result>;
  #expiry: Expiry | undefined;

  constructor(clock: WriteTime, to: Route, write: Write, kind: WriteKind<Write, Result>) {
    this.#clock = clock;
    this.to = to;
    this.#write = write;
    this.#kind = kind;
  }

  get key(): Uint8Array {
    return this.#write.key;
  }

  get bytes(): number {
    const { key, value }: Written = this.#write;
    return key.length + (isValue(value) ? value.bytes.length : 0);
  }

  get rules(): RetryRules | undefined {
    return this.#kind.rules;
  }

  get judge(): Judge<Result> {
    return this.#kind.judge;
  }

  message(): Message {
    const { value, version = this.#clock.stamp() }: Written = this.#write;
    this.#expiry ??= isValue(value) ? this.#expiryOf(value) : forEver;
    return this.#kind.message(this.#write, version, this.#expiry, this.to);
  }

  #expiryOf({ ttlMs = 0, deadline }: EncodedValue): Expiry {
    const ends = deadline ?? (ttlMs === 0 ? undefined : this.#clock.deadlineAfter(ttlMs));
    return ends === undefined ? forEver : { deadline: ends };
  }
}

const forEver: Expiry = {};

function isValue(value: Written['value']): value is EncodedValue {
  return value !== undefined && 'bytes' in value;
}
