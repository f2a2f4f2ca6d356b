/**
 * The keys of one namespace of an adapter, among the other keys of a keyspace. The adapter deletes only entries that are certainly its own.
 * For the others it stores marker entries (notes), which never expire and make the adapter ignore ("hide") them.
 *
 * Earlier releases stored some values at other keys. Such a value is read at its former key, until it is written or deleted.
 */
import { deleteScanned } from '../core/api/delete-prefix.ts';
import { type Entry, type Key, type Keyspace, KvError, type ScanEntry } from '../core/index.ts';
import { wrongType } from '../core/values/option-names.ts';
import { encodeUtf8 } from '../core/values/utf8.ts';
import { type AdapterName, isOwnedBy, markedType, ownerMark } from './adapter-marks.ts';
import { type Described, describeValue } from './adapter-reads.ts';

export type Found = Extract<Entry<unknown>, { found: true }>;

export interface KeyLocation {
  readonly key: string;
  /** True if the adapter itself has put the prefix before the caller's key. See {@link markedType}. */
  readonly isExact?: boolean | undefined;
  readonly former?: FormerKey | undefined;
}

/** The key under which an earlier release stored the value. */
export interface FormerKey {
  readonly key: string;
  /** Returns true if the entry may be the adapter's value. */
  readonly mayBeOwn: (entry: Found) => boolean | Promise<boolean>;
  /** Returns true if the entry certainly is the adapter's value. Default: never. */
  readonly isOwn?: (entry: Found) => boolean;
  /** The key of the note that makes the adapter ignore the entry. Default: a key in the namespace. */
  readonly note?: string;
}

/** For each prefix that was cleared, the newest version among the entries that were not deleted. */
type Spared = Map<string, string>;

export function checkKeyspace(keyspace: Keyspace): void {
  if (typeof keyspace?.get !== 'function') throw wrongType('an adapter needs the result of kv.keyspace()', keyspace);
}

export class AdapterKeys {
  readonly #keyspace: Keyspace;
  readonly #adapter: AdapterName;
  readonly #prefix: string;
  /** The last update of the {@link Spared} note. The next update waits for it. */
  #sparing: Promise<unknown> = Promise.resolve();

  constructor(keyspace: Keyspace, adapter: AdapterName, prefix: string) {
    this.#keyspace = keyspace;
    this.#adapter = adapter;
    this.#prefix = prefix;
  }

  async get(location: KeyLocation): Promise<unknown> {
    return ((await this.#visibleEntry(location.key)) ?? (await this.#formerEntry(location.former)))?.value;
  }

  async has({ key, former }: KeyLocation): Promise<boolean> {
    try {
      const entry = await describeValue(this.#keyspace, key);
      if (entry !== undefined && !(await this.#isHidden(key, entry))) return true;
      return (await this.#formerEntry(former)) !== undefined;
    } catch (error) {
      if (isUndecodable(error)) return true;
      throw error;
    }
  }

  async set({ key, isExact, former }: KeyLocation, value: unknown, ttlMs: number | undefined): Promise<void> {
    const contentType = markedType(value, ownerMark(this.#adapter, this.#prefix), isExact);
    await this.#inPlaceOf(former, this.#keyspace.set(key, value, { ttlMs, contentType }));
  }

  async delete({ key, former }: KeyLocation): Promise<void> {
    await this.#inPlaceOf(former, this.#keyspace.delete(key));
  }

  /** Makes the adapter ignore the value at the former key, and leaves the present key unchanged. */
  async hide({ former }: KeyLocation): Promise<void> {
    await this.#inPlaceOf(former, Promise.resolve());
  }

  async setNote(key: Key, text = 'cleared'): Promise<void> {
    await this.#keyspace.set(key, text, { ttlMs: 0, contentType: markedType(text) });
  }

  /** Iterates over the entries of a scan in the namespace that have a text key, and that `clear` has not hidden. */
  async *visible<Value>(scan: AsyncIterable<ScanEntry<Value>>): AsyncGenerator<ScanEntry<Value, string>> {
    let spared: Spared | undefined;
    for await (const entry of scan) {
      const { key } = entry;
      if (typeof key !== 'string') continue;
      if (!this.#owns(key, entry) && hides((spared ??= await this.#readSpared()), key, entry)) continue;
      yield entry as ScanEntry<Value, string>;
    }
  }

  /** Deletes the own entries whose keys begin with `base` after the prefix, and hides the other entries. */
  async clear(base = ''): Promise<void> {
    const prefix = this.#prefix + base;
    const entries = this.#keyspace.scan({ prefix, values: false, pageSize: 1000 });
    const owns = this.#owns.bind(this);
    let newest = '';
    async function* ownEntries(): AsyncGenerator<ScanEntry<undefined>> {
      for await (const entry of entries) {
        if (typeof entry.key !== 'string') continue;
        if (owns(entry.key, entry)) yield entry;
        else if (entry.version > newest) newest = entry.version;
      }
    }
    await deleteScanned(this.#keyspace, ownEntries());
    if (newest === '') return;
    const spare = (): Promise<void> => this.#spare(prefix, newest);
    await (this.#sparing = this.#sparing.then(spare, spare));
  }

  async #spare(prefix: string, newest: string): Promise<void> {
    const spared = await this.#readSpared();
    if (newest <= (spared.get(prefix) ?? '')) return;
    await this.setNote(this.#noteKey('cleared'), JSON.stringify([...spared.set(prefix, newest)]));
  }

  async #readSpared(): Promise<Spared> {
    const text = (await this.#keyspace.get(this.#noteKey('cleared'))) as string | undefined;
    return new Map(JSON.parse(text ?? '[]') as [string, string][]);
  }

  /**
   * Returns the key of a note. It begins with the namespace's prefix, so a token for that prefix may access it. The byte 0xff never occurs
   * in text, so a note never collides with a caller's key, and adapters never list it.
   */
  #noteKey(name: string): Uint8Array {
    return Uint8Array.of(...encodeUtf8(this.#prefix), 0xff, ...encodeUtf8(`${this.#adapter}/${name}`));
  }

  #noteOf({ key, note }: FormerKey): Key {
    return note ?? this.#noteKey(`former/${key}`);
  }

  #owns(key: string, entry: Described): boolean {
    return isOwnedBy(this.#adapter, this.#prefix, key, entry);
  }

  async #visibleEntry(key: string): Promise<Found | undefined> {
    const entry = await this.#keyspace.getEntry(key);
    return entry.found && !(await this.#isHidden(key, entry)) ? entry : undefined;
  }

  async #isHidden(key: string, entry: Described): Promise<boolean> {
    return key.startsWith(this.#prefix) && !this.#owns(key, entry) && hides(await this.#readSpared(), key, entry);
  }

  /** Removes or hides the former value once the write is made. Otherwise it would show again when the new value is gone. */
  async #inPlaceOf(former: FormerKey | undefined, write: Promise<unknown>): Promise<void> {
    if (former === undefined) return void (await write);
    // A key whose owners are down cannot be read, but a note can still hide its value.
    const [entry] = await Promise.all([this.#formerEntry(former).catch(() => 'unknown' as const), write]);
    if (entry === undefined) return;
    if (entry !== 'unknown' && former.isOwn?.(entry) === true) await this.#keyspace.delete(former.key);
    else await this.setNote(this.#noteOf(former));
  }

  async #formerEntry(former: FormerKey | undefined): Promise<Found | undefined> {
    if (former === undefined) return undefined;
    try {
      const entry = await this.#keyspace.getEntry(former.key);
      if (!entry.found || !(await former.mayBeOwn(entry)) || (await this.#isHidden(former.key, entry)))
        return undefined;
      return (await this.#keyspace.has(this.#noteOf(former))) ? undefined : entry;
    } catch (error) {
      // Ignore an undecodable value, because only another program can have written it.
      if (isUndecodable(error)) return undefined;
      throw error;
    }
  }
}

function hides(spared: Spared, key: string, { version }: Described): boolean {
  return [...spared].some(([prefix, newest]) => key.startsWith(prefix) && version <= newest);
}

function isUndecodable(error: unknown): boolean {
  return error instanceof KvError && error.code === 'UNDECODABLE_VALUE';
}
