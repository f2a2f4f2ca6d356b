/**
 * The keys of an adapter, among the other keys of a keyspace. Up to release 0.2.0 some adapters stored keys where they could not be told
 * from others. Such a value is still read at its former key, until it is written or deleted.
 */
import { type Keyspace, KvError, type ScanEntry } from '../core/index.ts';
import { isBytes } from '../core/values/bytes.ts';
import { wrongType } from '../core/values/option-names.ts';

export interface KeyLocation {
  readonly key: string;
  /** The key under which release 0.2.0 stored the value, if that is another one. */
  readonly former?: string | undefined;
  /**
   * Set if the former value may belong to another program. A note under this key then hides it, unless it may be
   * deleted.
   */
  readonly note?: string | undefined;
}

export interface FormerEntry {
  readonly value: unknown;
  readonly contentType: string;
}

type IsOwn = (entry: FormerEntry) => boolean | Promise<boolean>;
type MayDelete = (key: string, entry: FormerEntry) => boolean;

/** Adapters add this to the content type, so that the value of one is never taken for a former value of another. */
const mark = '; kv-adapter=1';

export function isMarked({ contentType }: { readonly contentType: string }): boolean {
  return contentType.endsWith(mark);
}

export class AdapterKeys {
  readonly #keyspace: Keyspace;
  readonly #isOwn: IsOwn;
  readonly #mayDelete: MayDelete;

  /**
   * @param isOwn returns true if an unmarked value at a former key may belong to this adapter
   * @param mayDelete returns true if it certainly does; called only for locations with a note
   */
  constructor(keyspace: Keyspace, isOwn: IsOwn, mayDelete: MayDelete = () => false) {
    if (typeof keyspace?.get !== 'function') throw wrongType('an adapter needs the result of kv.keyspace()', keyspace);
    this.#mayDelete = mayDelete;
    this.#keyspace = keyspace;
    this.#isOwn = isOwn;
  }

  async get(location: KeyLocation): Promise<unknown> {
    const value = await this.#keyspace.get(location.key);
    return value === undefined ? await this.#formerValue(location) : value;
  }

  async getMany(locations: readonly KeyLocation[]): Promise<unknown[]> {
    const keys = locations.map(({ key }) => key);
    const values = await this.#keyspace.getMany(keys, { values: true });
    const orFormer = async (location: KeyLocation, index: number): Promise<unknown> =>
      values[index] === undefined ? await this.#formerValue(location) : values[index];
    return await Promise.all(locations.map(orFormer));
  }

  async has(location: KeyLocation): Promise<boolean> {
    return (await this.#keyspace.has(location.key)) || (await this.#formerValue(location)) !== undefined;
  }

  async set(location: KeyLocation, value: unknown, ttlMs: number | undefined): Promise<void> {
    const contentType = contentTypeOf(value) + mark;
    await this.#inPlaceOf(location, this.#keyspace.set(location.key, value, { ttlMs, contentType }));
  }

  async delete(location: KeyLocation): Promise<void> {
    await this.#inPlaceOf(location, this.#keyspace.delete(location.key));
  }

  /** Stores a note that hides former values. It never expires. */
  async setNote(key: string): Promise<void> {
    await this.set({ key }, 'cleared', 0);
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
  async #inPlaceOf(location: KeyLocation, write: Promise<unknown>): Promise<void> {
    const { former, note } = location;
    if (former === undefined) return void (await write);
    const [entry] = await Promise.all([this.#formerEntry(location), write]);
    if (entry === undefined) return;
    await (note === undefined || this.#mayDelete(former, entry) ? this.#keyspace.delete(former) : this.setNote(note));
  }

  async #formerValue(location: KeyLocation): Promise<unknown> {
    return (await this.#formerEntry(location))?.value;
  }

  async #formerEntry({ former, note }: KeyLocation): Promise<FormerEntry | undefined> {
    if (former === undefined) return undefined;
    try {
      const entry = await this.#keyspace.getEntry(former);
      if (!entry.found || isMarked(entry) || !(await this.#isOwn(entry))) return undefined;
      return note !== undefined && (await this.#keyspace.has(note)) ? undefined : entry;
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
