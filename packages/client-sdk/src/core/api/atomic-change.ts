/** Collects the checks and writes of an atomic change, and commits them. */
import type { AtomicWrite, ChangeCondition } from '@kv/wire';
import { nameOfBytes } from '@kv/wire/internal';
import { changeWithSums } from '../operations/atomic-sums.ts';
import { type AtomicResult, checkKeyCount, type NamedPart } from '../operations/atomic.ts';
import { calledNow } from '../operations/batch.ts';
import { additionOf, type IncrementOptions, type SumChecks } from '../operations/increment.ts';
import type { KeyspaceCall } from '../operations/keyspace-call.ts';
import { conditionOf } from '../values/conditions.ts';
import { KvError } from '../values/errors.ts';
import { checkedTtl, expiresAtMs } from '../values/expiry.ts';
import { encodeKey, type Key, keyText, ownKey } from '../values/key.ts';
import type { MaybePromise } from '../values/keyspace-values.ts';
import { checkOptions } from '../values/option-names.ts';
import type { CallOptions, SetOptions } from '../values/options.ts';
import type { EncodedValue } from '../values/value.ts';
import type { PreparedCalls } from './calls.ts';

export type AtomicOptions = Pick<CallOptions, 'timeoutMs' | 'signal'>;
export type AtomicSetOptions = Pick<SetOptions, 'ttlMs' | 'expiresAt' | 'contentType'>;

/** A check or a write. */
type Terms = { readonly condition: ChangeCondition } | { readonly to: MaybePromise<AtomicWrite> };
type Operation = Pick<NamedPart, 'key' | 'given'> & { readonly terms: Terms };

/**
 * A change of up to 128 keys of a strong keyspace: all checks hold and all writes are made, or nothing is changed. A
 * key can have one check and one write. The methods copy their arguments at once, and `commit` reports invalid ones.
 */
export class AtomicChange<Input = unknown> {
  readonly #calls: PreparedCalls;
  readonly #values: SumChecks;
  /**
   * One function per check or write. It returns the operation, or throws if the arguments were invalid, so that `commit` reports the error.
   */
  readonly #operations: (() => Operation)[] = [];

  /** Programs call {@link Keyspace.atomic} instead of this constructor. */
  constructor(calls: PreparedCalls, values: SumChecks) {
    this.#calls = calls;
    this.#values = values;
  }

  /**
   * Requires that the key has this version.
   * @param version the version of an entry or a write. `undefined`, or the version of an entry without a value, requires an absent key
   */
  check(key: Key, version: string | undefined): this {
    const conditions = { ifMatch: version, ifAbsent: version === undefined };
    return this.#add(key, () => ({ condition: conditionOf(conditions, 'the version of a check') }));
  }

  set(key: Key, value: Input, options: AtomicSetOptions = {}): this {
    return this.#add(key, () => {
      checkOptions(options, ['ttlMs', 'expiresAt', 'contentType']);
      const deadline = expiresAtMs(options);
      const ttlMs = options.ttlMs === undefined ? undefined : checkedTtl(options.ttlMs);
      const put = ({ contentType, bytes }: EncodedValue): AtomicWrite => ({
        type: 'put',
        contentType,
        value: bytes,
        ttlMs,
        deadline,
      });
      const encoded = this.#values.encode(value, options.contentType);
      if (!(encoded instanceof Promise)) return { to: put(encoded) };
      const to = encoded.then(put);
      // The promise is not awaited before the commit, and an unhandled rejection would end the process.
      to.catch(() => undefined);
      return { to };
    });
  }

  delete(key: Key): this {
    return this.#add(key, () => ({ to: { type: 'delete' } }));
  }

  /** Adds to the key's number, as {@link Keyspace.increment} does. A non-numeric value, or a sum out of bounds, causes a conflict. */
  increment(key: Key, by = 1, options: Pick<IncrementOptions, 'ttlMs' | 'min' | 'max'> = {}): this {
    return this.#add(key, () => {
      checkOptions(options, ['ttlMs', 'min', 'max']);
      return { to: additionOf(by, options) };
    });
  }

  /**
   * Applies the change exactly once, however often the client retries it. A second call of `commit` applies the change again.
   * @throws KvError `CONFLICT` with the `keys` whose checks failed, `WRITE_UNKNOWN` if the whole change may have been
   *   made, `INVALID_KEYS`, `SCHEMA` also for a sum, `NOT_SUPPORTED` in an eventual keyspace, and as `set`
   */
  async commit(options: AtomicOptions = {}): Promise<AtomicResult> {
    return await this.#calls.writeKeys<AtomicResult>('atomic', { options }, () => {
      const drafts = byKey(this.#operations.map((operation) => operation()));
      checkKeyCount(drafts.length);
      const toRun = (parts: NamedPart[]) => (call: KeyspaceCall) => changeWithSums(call, parts, this.#values);
      const write = drafts.some(({ to }) => to instanceof Promise)
        ? Promise.all(drafts.map(async (draft) => ({ ...draft, to: await draft.to }))).then(toRun)
        : toRun(drafts as NamedPart[]);
      return { keys: drafts.map(({ key }) => key), write };
    })();
  }

  #add(key: Key, terms: () => Terms): this {
    this.#operations.push(calledNow(() => ({ key: encodeKey(key), given: ownKey(key), terms: terms() })));
    return this;
  }
}

interface Draft extends Pick<NamedPart, 'key' | 'given'> {
  condition: ChangeCondition;
  to: MaybePromise<AtomicWrite> | undefined;
}

/** Joins the check and the write of each key. @throws KvError INVALID_KEYS */
function byKey(operations: readonly Operation[]): Draft[] {
  const drafts = new Map<string, Draft>();
  for (const { key, given, terms } of operations) {
    const name = nameOfBytes(key);
    const draft = drafts.get(name) ?? { key, given, condition: { type: 'none' }, to: undefined };
    const isWrite = 'to' in terms;
    if (isWrite ? draft.to !== undefined : draft.condition.type !== 'none') {
      const found = `two ${isWrite ? 'writes' : 'checks'} of key ${keyText(given)}`;
      throw new KvError(
        'INVALID_KEYS',
        `an atomic change must have at most one check and one write per key, got ${found}`,
      );
    }
    if (isWrite) draft.to = terms.to;
    else draft.condition = terms.condition;
    drafts.set(name, draft);
  }
  return [...drafts.values()];
}
