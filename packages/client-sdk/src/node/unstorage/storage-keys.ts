/**
 * The keys of one storage. A separator ends its prefix, so that the storage `app` does not contain `app2`.
 *
 * Release 0.2.0 added no separator. Its keys stay readable, but `app2x` may be the key `2x` of `app` or the key `x` of `app2`. So `clear`
 * does not delete them. It stores a note under the prefix itself, which hides them from this storage.
 */
import type { Keyspace, ScanEntry } from '../../core/index.ts';
import { AdapterKeys, checkKeyspace, type Found, type KeyLocation } from '../adapter-keys.ts';
import { isMarked } from '../adapter-marks.ts';

export class StorageKeys {
  readonly values: AdapterKeys;
  readonly #keyspace: Keyspace;
  readonly #prefix: string;
  /** The prefix as release 0.2.0 used it, or undefined if it equals the present prefix. */
  readonly #former: string | undefined;

  constructor(keyspace: Keyspace, prefix: string) {
    checkKeyspace(keyspace);
    this.#keyspace = keyspace;
    this.#prefix = ended(prefix);
    this.#former = this.#prefix === prefix ? undefined : prefix;
    this.values = new AdapterKeys(keyspace, 'unstorage', this.#prefix);
  }

  locate(key: string): KeyLocation {
    if (this.#former === undefined) return { key: this.#prefix + key };
    const mayBeOwn = async (entry: Found): Promise<boolean> => !isMarked(entry) && (await this.#showsFormerKeys());
    return { key: this.#prefix + key, former: { key: this.#former + key, mayBeOwn } };
  }

  async list(base: string): Promise<string[]> {
    const keys = new Set<string>();
    for await (const { key } of this.values.visible(this.#scan(this.#prefix + ended(base)))) {
      if (key !== this.#prefix) keys.add(key.slice(this.#prefix.length));
    }
    for await (const key of this.#formerKeys(base)) if (await this.values.has(this.locate(key))) keys.add(key);
    return [...keys];
  }

  async clear(base: string): Promise<void> {
    await this.values.clear(ended(base));
    for await (const key of this.#formerKeys(base)) {
      if (base === '') return await this.values.setNote(this.#prefix);
      await this.values.hide(this.locate(key));
    }
  }

  async *#formerKeys(base: string): AsyncGenerator<string> {
    const former = this.#former;
    if (former === undefined || !(await this.#showsFormerKeys())) return;
    for await (const entry of this.#scan(former + ended(base))) {
      const { key } = entry;
      if (typeof key === 'string' && !isMarked(entry) && !key.startsWith(this.#prefix)) yield key.slice(former.length);
    }
  }

  async #showsFormerKeys(): Promise<boolean> {
    return !(await this.#keyspace.has(this.#prefix));
  }

  #scan(prefix: string): AsyncIterable<ScanEntry<undefined>> {
    return this.#keyspace.scan({ prefix, values: false, pageSize: 1000 });
  }
}

function ended(prefix: string): string {
  return /(^|[:/])$/.test(prefix) ? prefix : `${prefix}:`;
}
