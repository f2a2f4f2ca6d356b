/** The options of `replicate`, and their checks. */
import { invalid } from '../base/arguments.ts';
import { QuorumError } from '../base/errors.ts';
import { checkedQuorum } from '../base/levels.ts';
import type { ReplicaStore } from './replica.ts';

export interface ReplicateOptions<Value> {
  /** The stores, by the names that receipts and errors use. */
  readonly stores: Readonly<Record<string, ReplicaStore<Value>>>;
  /** How many stores keep each key. Default: all. A smaller number needs `ownersOf`. */
  readonly n?: number | undefined;
  /** Returns the names of a key's `n` stores, for example from a hash ring. It must always return the same stores for a key. */
  readonly ownersOf?: ((key: string) => readonly string[]) | undefined;
  /** How many stores must answer a read. Default: a majority of `n`. */
  readonly r?: number | undefined;
  /** How many stores must confirm a write. Default: a majority of `n`. */
  readonly w?: number | undefined;
  /** The timeout of each call, in milliseconds. Default 5000. */
  readonly timeoutMs?: number | undefined;
}

export interface Settings<Value> {
  readonly r: number;
  readonly w: number;
  readonly timeoutMs: number;
  /** The stores of a key, by name. @throws QuorumError */
  readonly storesOf: (key: string) => ReadonlyMap<string, ReplicaStore<Value>>;
}

const optionNames = ['stores', 'n', 'ownersOf', 'r', 'w', 'timeoutMs'];
/** The longest delay of `setTimeout`. A timer with a longer delay fires at once. */
const maxTimeoutMs = 2 ** 31 - 1;

/** @throws QuorumError INVALID_ARGUMENT, INVALID_QUORUM */
export function settingsOf<Value>(options: ReplicateOptions<Value>): Settings<Value> {
  const stores = checkedStores(options?.stores);
  const unknown = Object.keys(options).find((name) => !optionNames.includes(name));
  if (unknown !== undefined) {
    throw new QuorumError(
      'INVALID_ARGUMENT',
      `there is no option ${unknown}: the options are ${optionNames.join(', ')}`,
    );
  }
  const { ownersOf, timeoutMs = 5000 } = options;
  if (!(Number.isFinite(timeoutMs) && timeoutMs > 0 && timeoutMs <= maxTimeoutMs)) {
    throw invalid('INVALID_ARGUMENT', `timeoutMs must be a number above 0, at most ${maxTimeoutMs}`, timeoutMs);
  }
  const n = checkedQuorum('n', options.n ?? stores.size, stores.size);
  if (ownersOf === undefined ? n < stores.size : typeof ownersOf !== 'function') {
    throw invalid(
      'INVALID_ARGUMENT',
      `ownersOf must be a function that names ${n} of the ${stores.size} stores`,
      ownersOf,
    );
  }
  const storesOf: Settings<Value>['storesOf'] = (key) => {
    if (typeof key !== 'string') throw invalid('INVALID_ARGUMENT', 'a key must be text', key);
    if (ownersOf === undefined) return stores;
    const names = ownersOf(key);
    const owners = new Map([...stores].filter(([name]) => Array.isArray(names) && names.includes(name)));
    if (owners.size === n && names.length === n) return owners;
    const rule = `ownersOf must return ${n} distinct names of ${[...stores.keys()].join(', ')}`;
    throw new QuorumError('INVALID_QUORUM', `${rule}, got ${JSON.stringify(names)}`);
  };
  return { r: checkedQuorum('r', options.r, n), w: checkedQuorum('w', options.w, n), timeoutMs, storesOf };
}

function checkedStores<Value>(given: ReplicateOptions<Value>['stores']): Map<string, ReplicaStore<Value>> {
  const stores = new Map(Object.entries(given ?? {}));
  if (stores.size === 0) throw invalid('INVALID_ARGUMENT', 'stores must be an object such as { a, b, c }', given);
  for (const [name, store] of stores) {
    const has = (method: string): boolean => typeof Reflect.get(Object(store) as object, method) === 'function';
    if (has('get') && has('setIfNewer' in store ? 'setIfNewer' : 'set')) continue;
    throw invalid('INVALID_ARGUMENT', `the store ${name} must have the methods get, and set or setIfNewer`, store);
  }
  if (new Set(stores.values()).size < stores.size) {
    throw new QuorumError('INVALID_QUORUM', 'stores must be distinct, got one store under two names');
  }
  return stores;
}
