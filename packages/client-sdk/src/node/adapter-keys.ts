/**
 * The keys of an adapter, among the other keys of a keyspace. Up to release 0.2.0 some adapters stored keys where they could not be told
 * from others. Such a value is still read at its former key, until it is written or deleted.
 */
import { isBytes } from '../core/bytes.ts';
import { type Keyspace, KvError, type ScanEntry } from '../core/index.ts';

export interface Place {
  readonly key: string;
  /** The key under which release 0.2.0 stored the value, if that is another one. */
  readonly former?: string | undefined;
}

/** Adapters add this to the content type, so that the value of one is never taken for a former value of another. */
const mark = '; kv-adapter=1';

export function isMarked({ contentType }: { readonly contentType: string }): boolean {
  return contentType.endsWith(mark);
}

export class AdapterKeys {
  readonly #keyspace: Keyspace;
  readonly #isOwn: (value: unknown) => boolean | Promise<boolean>;

  /** @param isOwn says whether an unmarked value at a former key belongs to this adapter */
  constructor(keyspace: Keyspace, isOwn: (value: unknown) => boolean | Promise<boolean>) {
    this.#keyspace = keyspace;
    this.#isOwn = isOwn;
  }

  async get({ key, former }: Place): Promise<unknown> {
    const value = await this.#keyspace.get(key);
    return value === undefined && former !== undefined ? await this.#formerValue(former) : value;
  }

  async getMany(places: readonly Place[]): Promise<unknown[]> {
    const keys = places.map(({ key }) => key);
    const values = await this.#keyspace.getMany(keys, { values: true });
    const orFormer = async ({ former }: Place, index: number): Promise<unknown> =>
      values[index] === undefined && former !== undefined ? await this.#formerValue(former) : values[index];
    return await Promise.all(places.map(orFormer));
  }

  async has({ key, former }: Place): Promise<boolean> {
    if (await this.#keyspace.has(key)) return true;
    return former !== undefined && (await this.#formerValue(former)) !== undefined;
  }

  async set({ key, former }: Place, value: unknown, ttlMs: number | undefined): Promise<void> {
    await this.#inPlaceOf(former, this.#keyspace.set(key, value, { ttlMs, contentType: contentTypeOf(value) + mark }));
  }

  async delete({ key, former }: Place): Promise<void> {
    await this.#inPlaceOf(former, this.#keyspace.delete(key));
  }

  /** Removes the keys that begin with the prefix, a page at a time. */
  async clear(prefix: string, isMeant: (entry: ScanEntry<undefined>) => boolean = () => true): Promise<void> {
    let cursor: string | undefined;
    do {
      const page = await this.#keyspace.scanPage({ prefix, values: false, limit: 1000, cursor });
      await this.#keyspace.deleteMany(page.entries.filter(isMeant).map(({ key }) => key));
      ({ cursor } = page);
    } while (cursor !== undefined);
  }

  /** Removes the former value once the write is made: else it would show again when the new one is gone. */
  async #inPlaceOf(former: string | undefined, write: Promise<unknown>): Promise<void> {
    if (former === undefined) return void (await write);
    const [value] = await Promise.all([this.#formerValue(former), write]);
    if (value !== undefined) await this.#keyspace.delete(former);
  }

  async #formerValue(key: string): Promise<unknown> {
    try {
      const entry = await this.#keyspace.getEntry(key);
      return entry.found && !isMarked(entry) && (await this.#isOwn(entry.value)) ? entry.value : undefined;
    } catch (error) {
      // Another program has a value there.
      if (error instanceof KvError && error.code === 'UNDECODABLE_VALUE') return undefined;
      throw error;
    }
  }
}

function contentTypeOf(value: unknown): string {
  if (typeof value === 'string') return 'text/plain; charset=utf-8';
  return isBytes(value) ? 'application/octet-stream' : 'application/json';
}
