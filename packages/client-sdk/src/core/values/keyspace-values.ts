/** Encodes and decodes the values of a keyspace, and applies its schema. */
import { KvError } from './errors.ts';
import type { JsonOptions } from './json.ts';
import { type Key, keyText } from './key.ts';
import { alteredPath, withoutOldShapes } from './read-back.ts';
import { isEqual, type Reading } from './readings.ts';
import { remove } from './remove.ts';
import { type StandardSchema, validate } from './standard-schema.ts';
import { type Run, type Runner, storedFormOf } from './stored-form.ts';
import { decodeValue, type EncodedValue, encodeInPlaceOf, encodeValue } from './value.ts';

export interface ValueOptions<Value> extends JsonOptions {
  /** Validates values that are written, and validates and transforms values that are read. */
  readonly schema?: StandardSchema<unknown, Value> | undefined;
  /** Reads return the stored bytes, whatever their content type says. Default false. */
  readonly raw?: boolean | undefined;
}

export type MaybePromise<Value> = Value | Promise<Value>;

export interface StoredValue {
  readonly contentType: string;
  readonly bytes: Uint8Array;
}

/** The encoded result of an update, and the value that a read would then return. */
export interface Updated<Value> {
  readonly encoded?: EncodedValue;
  readonly value?: Value | undefined;
  /** Parses the value on demand if no schema has produced it. Most callers do not need the value, and parsing costs CPU time. */
  readonly parse?: (() => Value | undefined) | undefined;
}

export class KeyspaceValues<Value> {
  readonly #options: ValueOptions<Value>;

  constructor(options: ValueOptions<Value>) {
    this.#options = options;
  }

  /**
   * Encodes the value at once, so that the caller may change it afterwards. Returns a promise only if the schema is
   * asynchronous.
   * @param onChecked gets the schema's result for the stored value
   * @throws KvError SCHEMA, also if the schema could not read the stored value, and as `encodeValue`
   */
  encode(
    value: unknown,
    contentType?: string,
    onChecked?: (read: MaybePromise<Value>) => void,
  ): MaybePromise<EncodedValue> {
    const { schema, bigint } = this.#options;
    if (schema === undefined) return encodeValue(value, { contentType, bigint });
    const checked = validate(schema, value);
    const encode = (): MaybePromise<EncodedValue> => {
      const encoded = encodeValue(value, { contentType, bigint });
      const stored = this.#parse(encoded);
      const read = isEqual(value, stored) ? checked : validate(schema, stored, 'the stored form of the value');
      onChecked?.(read);
      return read instanceof Promise ? read.then(() => encoded) : encoded;
    };
    return checked instanceof Promise ? encodedOnce(checked, encode) : encode();
  }

  get hasSchema(): boolean {
    return this.#options.schema !== undefined;
  }

  /** Returns true if the schema accepts all these values. Returns a promise only if the schema is asynchronous. */
  accepts(values: readonly unknown[]): MaybePromise<boolean> {
    try {
      const all = values.map((value) => this.encode(value));
      if (!all.some((each) => each instanceof Promise)) return true;
      return Promise.all(all.map(async (each) => await each)).then(
        () => true,
        () => false,
      );
    } catch {
      return false;
    }
  }

  /**
   * Calls the function of `update`, and encodes its result. Parts that it left alone keep their stored form.
   * @param readArgument returns a new argument for each run of the function
   * @param current the values that the argument comes from, oldest first
   * @throws KvError INVALID_VALUE if the function returns undefined for a key with a value, SCHEMA if a changed part would
   *   read back as another value, and as {@link encode}
   */
  async update(
    change: (current: Value | undefined) => unknown,
    readArgument: () => MaybePromise<Value | undefined>,
    current: readonly StoredValue[],
    contentType?: string,
  ): Promise<Updated<Value>> {
    const { schema, bigint, raw } = this.#options;
    const first = await readArgument();
    // Decode the stored values again, because the function may change its argument in place.
    const readings: Reading[] = [];
    if (schema !== undefined) {
      for (const stored of current) readings.push([this.#parse(stored), await validate(schema, this.#parse(stored))]);
    }
    let runs = 0;
    const run: Runner<Run> = async (track) => ({
      next: await change(track(runs++ === 0 ? first : await readArgument())),
    });
    const [{ next }, form] =
      readings.length === 0 ? [{ next: await change(first) }] : await storedFormOf(run, readings, refuseUpdate);
    if (next === remove || (next === undefined && current.length === 0)) return {};
    if (next === undefined) {
      const advice = 'return the value to keep it, or the export remove to delete the key';
      throw new KvError('INVALID_VALUE', `the function of update must return a value, got undefined: ${advice}`);
    }
    const encode = (value: unknown): EncodedValue =>
      encodeInPlaceOf(current.at(-1), value, { contentType, bigint, raw });
    if (schema === undefined) {
      const encoded = encode(next);
      return { encoded, parse: () => this.#tryParse(encoded) };
    }
    if (current.length === 0) {
      let checked: MaybePromise<Value> | undefined;
      const encoded = await this.encode(next, contentType, (read) => void (checked = read));
      return { encoded, value: await checked };
    }
    const read = (stored: StoredValue): MaybePromise<Value> => validate(schema, this.#parse(stored));
    const encoded = encode(form);
    const value = await read(encoded);
    const path = alteredPath([form, next], value, readings);
    if (path === undefined) return { encoded, value };
    // A schema that migrates an old shape may misread a mix of old and new parts, but may accept its own output.
    const tryRead = async (whole: unknown): Promise<unknown> => {
      try {
        return await read(encode(whole));
      } catch {
        // Ignore this error, because the error that is thrown below is more informative.
        return undefined;
      }
    };
    const whole = await withoutOldShapes(next, form, tryRead, (output) => isEqual(next, output), refuseUpdate);
    if (whole !== undefined) return { encoded: encode(whole), value: await read(encode(whole)) };
    const advice = "the keyspace's schema would read it back as another value: write its input with set and ifMatch";
    throw new KvError('SCHEMA', `update cannot change ${path.join('.') || 'the value'}, because ${advice}`);
  }

  /** Returns undefined if a read would fail. */
  #tryParse(encoded: StoredValue): Value | undefined {
    try {
      return this.#parse(encoded) as Value;
    } catch {
      return undefined;
    }
  }

  /**
   * Returns a promise only if the schema is asynchronous. @throws KvError SCHEMA, UNDECODABLE_VALUE, with the key and
   * the bytes
   */
  decode(key: Key, stored: StoredValue): MaybePromise<Value> {
    const { schema } = this.#options;
    const failed = (error: unknown): never => fail(error, key, stored);
    try {
      const value = this.#parse(stored);
      const checked = schema === undefined ? (value as Value) : validate(schema, value);
      return checked instanceof Promise ? checked.catch(failed) : checked;
    } catch (error) {
      return failed(error);
    }
  }

  #parse({ contentType, bytes }: StoredValue): unknown {
    return this.#options.raw ? new Uint8Array(bytes) : decodeValue(contentType, bytes, this.#options);
  }
}

function refuseUpdate(message: string, options?: ErrorOptions): never {
  throw new KvError('SCHEMA', `update ${message}`, options);
}

function fail(error: unknown, key: Key, { bytes }: StoredValue): never {
  if (!(error instanceof KvError)) throw error;
  const { code, message, cause } = error;
  throw new KvError(code, `key ${keyText(key)}: ${message}`, { key, raw: new Uint8Array(bytes), cause });
}

async function encodedOnce(checked: Promise<unknown>, encode: () => MaybePromise<EncodedValue>): Promise<EncodedValue> {
  // A rejection of the first check must not count as unhandled while the second check runs.
  checked.catch(() => undefined);
  try {
    return await encode();
  } finally {
    await checked;
  }
}
