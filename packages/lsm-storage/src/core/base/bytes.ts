/** Compares, copies and allocates byte strings, and converts them to keys for a `Map`. */

/** Compares in lexicographic byte order. A prefix sorts before its extensions. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  return compareRange(left, 0, left.length, right);
}

/** Compares `bytes[start, end)` with `other`, without making a view of it. */
export function compareRange(bytes: Uint8Array, start: number, end: number, other: Uint8Array): number {
  const length = end - start;
  const shared = Math.min(length, other.length);
  for (let i = 0; i < shared; i++) {
    const difference = (bytes[start + i] as number) - (other[i] as number);
    if (difference !== 0) return difference;
  }
  return length - other.length;
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && compareBytes(left, right) === 0;
}

/** Counts the leading bytes that two byte strings have in common. */
export function sharedPrefixLength(left: Uint8Array, right: Uint8Array): number {
  const max = Math.min(left.length, right.length);
  let shared = 0;
  while (shared < max && left[shared] === right[shared]) shared++;
  return shared;
}

/** Like `bytes.subarray(start, end)`, but twice as fast, and always a plain `Uint8Array`. */
export function viewOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/** Copies into a new plain `Uint8Array`. This is safe for a `Buffer` too, whose `slice` does not copy. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes);
}

/** Allocates memory that may be uninitialised: the caller overwrites all of it. */
type Allocate = (length: number) => Uint8Array;

let allocate: Allocate = (length) => new Uint8Array(length);

/** Replaces the allocator of the values returned to readers, for example by the pool of Node's `Buffer`. */
export function accelerateAllocation(implementation: Allocate): void {
  allocate = implementation;
}

/** Allocates memory for a result that the application may keep. The memory may be uninitialised, so the caller must fill all of it. */
export function ownedBytes(length: number): Uint8Array {
  return allocate(length);
}

/** Up to this length, a copy loop is faster than creating a view. */
const FEW_BYTES = 128;

/** Copies the bytes from `start` to `end` into new memory, which the application may keep. */
export function ownedCopy(bytes: Uint8Array, start = 0, end: number = bytes.length): Uint8Array {
  const length = end - start;
  const copy = allocate(length);
  if (length === bytes.length) copy.set(bytes);
  else if (length > FEW_BYTES) copy.set(viewOf(bytes, start, end));
  else for (let i = 0; i < length; i++) copy[i] = bytes[start + i] as number;
  return copy;
}

/** Like `copyBytes`, for the bytes from `start` to `end`. */
export function copyRange(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length > FEW_BYTES) return copyBytes(viewOf(bytes, start, end));
  const copy = new Uint8Array(length);
  for (let i = 0; i < length; i++) copy[i] = bytes[start + i] as number;
  return copy;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let position = 0;
  for (const part of parts) {
    whole.set(part, position);
    position += part.length;
  }
  return whole;
}

/** The number of arguments that `String.fromCharCode` takes safely in every JavaScript engine. */
const CHARACTERS_PER_CALL = 4096;

/** Converts each byte to one character (0..255). The strings compare as the bytes do. */
export function nameOf(bytes: Uint8Array): string {
  if (bytes.length <= CHARACTERS_PER_CALL) return String.fromCharCode.apply(null, bytes as unknown as number[]);
  let name = '';
  for (let start = 0; start < bytes.length; start += CHARACTERS_PER_CALL) {
    const part = bytes.subarray(start, start + CHARACTERS_PER_CALL);
    name += String.fromCharCode.apply(null, part as unknown as number[]);
  }
  return name;
}
