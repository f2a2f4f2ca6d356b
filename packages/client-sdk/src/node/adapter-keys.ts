/**
 * The keys below the prefix of an adapter. `clear()` deletes only entries that are certainly the adapter's own. For the others it stores a
 * note, which never expires and makes the adapter ignore ("hide") them. All requests here are steps of a call that the adapter has begun.
 * A method's `steps` are the options of its requests: `stepOptions`, or `pagedStepOptions` for one of many keys.
 */
import { stepOptions } from '../core/api/call-steps.ts';
import { deleteScanned } from '../core/api/delete-prefix.ts';
import { type DeleteOptions, type Key, type Keyspace, KvError, type ScanEntry } from '../core/index.ts';
import { maxTtlMs } from '../core/values/expiry.ts';
import { wrongType } from '../core/values/option-names.ts';
import { encodeUtf8 } from '../core/values/utf8.ts';
import { type AdapterName, isOwnedBy, markedType, ownerMark } from './adapter-marks.ts';
import { WriteOrder } from './adapter-order.ts';
import { type Described, describeValue } from './adapter-reads.ts';

/** For each prefix that was cleared, the newest version among the entries that were not deleted. */
type Spared = Map<string, string>;

export function checkKeyspace(keyspace: Keyspace): void {
  if (typeof keyspace?.get !== 'function') throw wrongType('an adapter needs the result of kv.keyspace()', keyspace);
}

export class AdapterKeys {
  readonly prefix: string;
  readonly #keyspace: Keyspace;
  readonly #adapter: AdapterName;
  readonly #order = new WriteOrder();
  /** The last update of the {@link Spared} note. The next update waits for it. */
  #sparing: Promise<unknown> = Promise.resolve();

  constructor(keyspace: Keyspace, adapter: AdapterName, prefix: string) {
    this.#keyspace = keyspace;
    this.#adapter = adapter;
    this.prefix = prefix;
  }

  async get(key: string, steps: object = stepOptions): Promise<unknown> {
    const entry = await this.#keyspace.getEntry(key, steps);
    return entry.found && !(await this.#isHidden(key, entry)) ? entry.value : undefined;
  }

  async has(key: string, steps: object = stepOptions): Promise<boolean> {
    try {
      const entry = await describeValue(this.#keyspace, key, steps);
      return entry !== undefined && !(await this.#isHidden(key, entry));
    } catch (error) {
      if (error instanceof KvError && error.code === 'UNDECODABLE_VALUE') return true;
      throw error;
    }
  }

  /**
   * @param ms the time to live. As in Keyv and unstorage, a value with a negative one has expired. One beyond the limit means for ever.
   * @param isExact see {@link markedType}
   */
  async set(
    key: string,
    value: unknown,
    ms: number | undefined,
    isExact?: boolean,
    steps: object = stepOptions,
  ): Promise<void> {
    if (ms !== undefined && ms < 0) return await this.delete(key);
    const ttlMs = ms === undefined ? undefined : ms > maxTtlMs ? 0 : Math.ceil(ms);
    const contentType = markedType(value, ownerMark(this.#adapter, this.prefix), isExact);
    await this.#order.run(key, 'write', () => this.#keyspace.set(key, value, { ttlMs, contentType, ...steps }));
  }

  async delete(key: string): Promise<void> {
    await this.#order.run(key, 'write', () => this.#keyspace.delete(key, stepOptions));
  }

  /** Deletes the key. Returns true if it had a value, or if that is unknown because the key cannot be read. */
  deleteIfThere(key: string, steps: object): Promise<boolean> {
    return this.#order.run(key, 'deletion', async () => {
      const isThere = await this.has(key, steps).catch(() => true);
      await this.#keyspace.delete(key, steps);
      return isThere;
    });
  }

  /** Iterates over the entries of a scan below the prefix that have a text key, and that `clear` has not hidden. */
  async *visible<Value>(scan: AsyncIterable<ScanEntry<Value>>): AsyncGenerator<ScanEntry<Value, string>> {
    let spared: Spared | undefined;
    for await (const entry of scan) {
      const { key } = entry;
      if (typeof key !== 'string') continue;
      if (!this.#owns(key, entry) && hides((spared ??= await this.#readSpared()), key, entry)) continue;
      yield entry as ScanEntry<Value, string>;
    }
  }

  scanKeys(base: string): AsyncIterable<ScanEntry<undefined>> {
    return this.#keyspace.scan({ prefix: this.prefix + base, values: false, pageSize: 1000, ...stepOptions });
  }

  /** Deletes the own entries whose keys begin with `base` after the prefix, and hides the other entries. */
  clear(base = ''): Promise<void> {
    return this.#order.clear(async (writtenLater) => {
      const [entries, owns] = [this.scanKeys(base), this.#owns.bind(this)];
      let newest = '';
      async function* ownEntries(): AsyncGenerator<ScanEntry<undefined>> {
        for await (const entry of entries) {
          if (typeof entry.key !== 'string') continue;
          if (owns(entry.key, entry)) yield entry;
          else if (entry.version > newest) newest = entry.version;
        }
      }
      const deleteOld = (key: Key, options?: DeleteOptions): Promise<unknown> =>
        this.#order.run(key as string, 'deletion', async () => {
          if (!writtenLater.has(key as string)) await this.#keyspace.delete(key, options);
        });
      await deleteScanned({ delete: deleteOld }, ownEntries(), { options: stepOptions });
      if (newest === '') return;
      const spare = (): Promise<void> => this.#spare(this.prefix + base, newest);
      await (this.#sparing = this.#sparing.then(spare, spare));
    });
  }

  async #spare(prefix: string, newest: string): Promise<void> {
    const spared = await this.#readSpared();
    if (newest <= (spared.get(prefix) ?? '')) return;
    const text = JSON.stringify([...spared.set(prefix, newest)]);
    await this.#keyspace.set(this.#noteKey, text, { ttlMs: 0, contentType: markedType(text), ...stepOptions });
  }

  async #readSpared(): Promise<Spared> {
    const text = (await this.#keyspace.get(this.#noteKey, stepOptions)) as string | undefined;
    return new Map(JSON.parse(text ?? '[]') as [string, string][]);
  }

  /** It begins with the prefix, so a token for that prefix may access it. The byte 0xff never occurs in text, so no caller has this key. */
  get #noteKey(): Uint8Array {
    return Uint8Array.of(...encodeUtf8(this.prefix), 0xff, ...encodeUtf8(`${this.#adapter}/cleared`));
  }

  #owns(key: string, entry: Described): boolean {
    return isOwnedBy(this.#adapter, this.prefix, key, entry);
  }

  async #isHidden(key: string, entry: Described): Promise<boolean> {
    return !this.#owns(key, entry) && hides(await this.#readSpared(), key, entry);
  }
}

function hides(spared: Spared, key: string, { version }: Described): boolean {
  return [...spared].some(([prefix, newest]) => key.startsWith(prefix) && version <= newest);
}
