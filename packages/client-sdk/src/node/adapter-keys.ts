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
  /** Set if the former value may belong to somebody else. A note under this key then hides it, unless it may be deleted. */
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
   * @param isOwn says whether an unmarked value at a former key may belong to this adapter
   * @param mayDelete says whether it surely does; asked only for places with a note
   */
  constructor(keyspace: Keyspace, isOwn: IsOwn, mayDelete: MayDelete = () => false) {
    this.#mayDelete = mayDelete;
    this.#keyspace = keyspace;
    this.#isOwn = isOwn;
  }

  async get(place: Place): Promise<unknown> {
    const value = await this.#keyspace.get(place.key);
    return value === undefined ? await this.#formerValue(place) : value;
  }

  async getMany(places: readonly Place[]): Promise<unknown[]> {
    const keys = places.map(({ key }) => key);
    const values = await this.#keyspace.getMany(keys, { values: true });
    const orFormer = async (place: Place, index: number): Promise<unknown> =>
      values[index] === undefined ? await this.#formerValue(place) : values[index];
    return await Promise.all(places.map(orFormer));
  }

  async has(place: Place): Promise<boolean> {
    return (await this.#keyspace.has(place.key)) || (await this.#formerValue(place)) !== undefined;
  }

  async set(place: Place, value: unknown, ttlMs: number | undefined): Promise<void> {
    const contentType = contentTypeOf(value) + mark;
    await this.#inPlaceOf(place, this.#keyspace.set(place.key, value, { ttlMs, contentType }));
  }

  async delete(place: Place): Promise<void> {
    await this.#inPlaceOf(place, this.#keyspace.delete(place.key));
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
  async #inPlaceOf(place: Place, write: Promise<unknown>): Promise<void> {
    const { former, note } = place;
    if (former === undefined) return void (await write);
    const [entry] = await Promise.all([this.#formerEntry(place), write]);
    if (entry === undefined) return;
    await (note === undefined || this.#mayDelete(former, entry) ? this.#keyspace.delete(former) : this.setNote(note));
  }

  async #formerValue(place: Place): Promise<unknown> {
    return (await this.#formerEntry(place))?.value;
  }

  async #formerEntry({ former, note }: Place): Promise<FormerEntry | undefined> {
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
