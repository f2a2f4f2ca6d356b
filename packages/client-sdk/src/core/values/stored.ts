/** Computes the type that a value has after it was stored and read back. */
import type { Bytes } from './bytes.ts';

/**
 * The type that is read after a `Value` was written. Bytes of any kind become a `Uint8Array`. A Date, or anything else
 * with `toJSON`, becomes the result of that method. An object loses its methods. A type that cannot be stored becomes
 * `never`.
 */
export type Stored<Value> = Value extends Bytes ? StoredBytes<Value> : StoredJson<Value>;

/** True if a value is read back as another type. */
export type IsAltered<Value> = [Value] extends [Stored<Value>]
  ? [Stored<Value>] extends [Value]
    ? false
    : true
  : true;

/** A Buffer is read back as a plain `Uint8Array`. */
type StoredBytes<Value> = Value extends Uint8Array
  ? keyof Value extends keyof Uint8Array
    ? Value
    : Uint8Array
  : Uint8Array;

type StoredJson<Value> = Value extends string | number | boolean | null | undefined
  ? Value
  : Value extends bigint
    ? Value | number
    : Value extends Refused
      ? never
      : Value extends { toJSON(key: string): infer Json }
        ? StoredJson<Json>
        : Value extends readonly unknown[]
          ? StoredItems<Value>
          : Value extends object
            ? { [Key in keyof Value as IsMethod<Value[Key]> extends true ? never : Key]: StoredJson<Value[Key]> }
            : Value;

/**
 * Arrays avoid a mapped type, and a tuple inside a tuple is left as it is. The compiler expands a mapped tuple eagerly,
 * which never ends for a recursive type.
 */
type StoredItems<Items extends readonly unknown[]> = Items[number][] extends Items
  ? Items extends unknown[]
    ? StoredJson<Items[number]>[]
    : readonly StoredJson<Items[number]>[]
  : {
      [Index in keyof Items]: [Extract<Items[Index], readonly unknown[]>] extends [never]
        ? StoredJson<Items[Index]>
        : Items[Index];
    };

type IsMethod<Value> = [Value] extends [never]
  ? false
  : unknown extends Value
    ? false
    : Value extends AnyFunction
      ? true
      : false;
type AnyFunction = (...values: never[]) => unknown;
type Refused =
  Bytes | AnyFunction | symbol | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | PromiseLike<unknown>;
