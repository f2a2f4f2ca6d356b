/** Checks entries and writes them, many at once. */
import { type Keyspace, type KeyspaceInfo, KvError, type ReadOptions, type SetOptions } from '@kv/client-sdk';
import { oneOfMany } from '@kv/client-sdk/internal';
import { describeLargeValue, maxValueBytesIn } from '@kv/cluster-node/internal';
import { maxKeyBytes } from '@kv/wire/internal';
import { failureOf } from '../data/failures.ts';
import { InFlight } from '../data/in-flight.ts';
import { maxValueBytes } from '../data/values.ts';
import { CommandError } from '../terminal/command-error.ts';
import { BadLine } from './entries/bad-line.ts';
import type { ImportEntry, ImportValue } from './entries/import-entry.ts';
import type { Notes } from './entries/notes.ts';
import { digestOf, SeenKeys } from './seen-keys.ts';

export interface ImportTarget {
  readonly keyspace: Pick<Keyspace<Uint8Array>, 'set' | 'delete' | 'getSiblings'>;
  readonly info: Pick<KeyspaceInfo, 'name' | 'mode' | 'conflict' | 'replicas'>;
  /** The options of every request. `ttlMs` applies to values without a deadline. */
  readonly options: Pick<ReadOptions & SetOptions, 'r' | 'w' | 'level' | 'sloppy' | 'ttlMs'>;
  /** Prepended to each key. */
  readonly prefix: Uint8Array;
  readonly isDryRun: boolean;
  /** Lets a record replace an earlier one that has the same key and another value. Default: the record is a bad line. */
  readonly lastWins?: boolean;
}

/** One file of an import. */
export interface ImportSource {
  readonly groups: AsyncIterable<Iterable<ImportEntry | BadLine>>;
  readonly notes: Notes;
  /** If it is set, the import continues after a bad record, once this call has resolved. Default: the import stops there. */
  readonly onBadLine?: ((bad: BadLine) => Promise<void>) | undefined;
}

/** The counts of an import, which include the earlier files. */
export interface ImportResult {
  /** Entries that the cluster has acknowledged. In a dry run: entries that passed the checks. */
  readonly written: number;
  /** Entries whose write failed, and that may be stored nevertheless. */
  readonly unknown: number;
  /** Records that `onBadLine` got. */
  readonly bad: number;
  /** All good entries that begin before this line of the last file are written. */
  readonly doneBefore: number;
  /** Why the import stopped before the end of its input. */
  readonly error: unknown;
}

/** The default timeout of an import's writes. It is long enough for a node's restart. The client retries only where that is safe. */
export const importTimeoutMs = 60_000;

/** March 1973. The SDK refuses an earlier deadline too. */
const earliestDeadlineMs = 1e11;

/** After Ctrl-C, the writes in flight get this long to end with a known outcome. */
const graceMs = 5000;

export class Importer {
  written = 0;
  #unknown = 0;
  #bad = 0;
  /** The line of the latest entry whose write has started. */
  #lastLine = 0;
  /** The failed write with the lowest line. */
  #failure: { readonly line: number; readonly error: unknown } | undefined;
  readonly #failed = new AbortController();
  /** Ends the writes in flight. */
  readonly #givenUp = new AbortController();
  readonly #inFlight = new InFlight();
  readonly #target: ImportTarget;
  readonly #seen: SeenKeys;

  constructor(target: ImportTarget) {
    this.#target = target;
    this.#seen = new SeenKeys({ remembersAll: !target.lastWins });
  }

  /** Aborts when a write has failed. The caller must then end the input, or an idle pipe would delay the error report. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  /** Stops at the first failure. It returns when all its writes have ended. Call it for each file, until one fails. */
  async run(source: ImportSource, stopped: AbortSignal): Promise<ImportResult> {
    this.#lastLine = 0;
    let grace: NodeJS.Timeout | undefined;
    const giveUpSoon = (): void => void (grace = setTimeout(() => this.#givenUp.abort(stopped.reason), graceMs));
    stopped.addEventListener('abort', giveUpSoon);
    const readError = await this.#addAll(source, stopped).catch((error: unknown) => error);
    await this.#inFlight.untilEmpty();
    stopped.removeEventListener('abort', giveUpSoon);
    clearTimeout(grace);
    const inputError: unknown = stopped.reason ?? readError;
    const stoppedAt = inputError instanceof BadLine ? Math.min(inputError.line, this.#lastLine + 1) : this.#lastLine;
    const { line = stoppedAt, error = inputError } = this.#failure ?? {};
    return { written: this.written, unknown: this.#unknown, bad: this.#bad, doneBefore: line, error };
  }

  async #addAll({ groups, notes, onBadLine }: ImportSource, stopped: AbortSignal): Promise<void> {
    for await (const group of groups) {
      for (const entry of group) {
        if (this.#inFlight.isFull) await this.#inFlight.untilRoom();
        if (this.#failure !== undefined) return;
        stopped.throwIfAborted();
        const bad = entry instanceof BadLine ? entry : this.#add(entry, notes);
        if (bad === undefined) continue;
        if (onBadLine === undefined) throw bad;
        this.#bad += 1;
        await onBadLine(bad);
      }
    }
  }

  /** Starts the write, or returns why the entry cannot be written. Entries with the same key are written in their order. */
  #add(entry: ImportEntry, notes: Notes): BadLine | undefined {
    const { line } = entry;
    const { prefix, isDryRun, lastWins } = this.#target;
    const own = typeof entry.key === 'string' ? Buffer.from(entry.key) : entry.key;
    const key = prefix.length === 0 ? own : Buffer.concat([prefix, own]);
    const flaw = this.#flawOf(entry, key);
    if (flaw !== undefined) return new BadLine(entry, flaw);
    if (typeof entry.key === 'string' && entry.key !== entry.key.trim()) notes.add('padded-key', line);
    const values = entry.values.filter(({ expiresAt }) => expiresAt === undefined || expiresAt > Date.now());
    const isExpired = values.length === 0 && entry.values.length > 0;
    if (isExpired) notes.add('expired', line);
    else notes.found.add('unexpired');
    if (entry.values.some(hasCredibleDeadline)) notes.found.add('deadline');
    // Do not skip an expired record of an incremental export: it must still remove the value that it replaces.
    if (isExpired && entry.change === undefined) return undefined;
    const digest = digestOf(key);
    const sighting = entry.change ? this.#seen.addChange(digest, entry.change) : this.#seen.add(digest, values);
    if (sighting === 'other-value' && !lastWins) {
      const remedy = 'choose a --key that is unique, or add --last-wins to keep only the last record of each key';
      return new BadLine(entry, `an earlier record has the same key and another value: ${remedy}`);
    }
    // A record without a time, as in a full export, counts as older than every change.
    const isOutdated = entry.change ? sighting === 'outdated' : this.#seen.hasChange(digest);
    if (isOutdated) return void notes.add('outdated-change', line);
    if (sighting !== 'new') notes.add('repeated-key', line);
    if (entry.values.length === 0) notes.add('deletion', line);
    const bytes = values.reduce((sum, value) => sum + value.bytes.length, key.length);
    this.#lastLine = line;
    if (isDryRun) this.written += 1;
    else this.#inFlight.start(digest, bytes, () => this.#write(line, key, values));
    return undefined;
  }

  #flawOf({ key: own, values }: ImportEntry, key: Uint8Array): string | undefined {
    const { info } = this.#target;
    const { name, conflict } = info;
    if (own.length === 0) return 'the key is empty';
    if (typeof own === 'string' && /\p{Surrogate}/u.test(own)) return 'the key has half a surrogate pair';
    if (key.length > maxKeyBytes) return `a key must not exceed ${maxKeyBytes} bytes, got ${key.length}`;
    const large = values.find(({ bytes }) => bytes.length > maxValueBytesIn(info, maxValueBytes));
    if (large !== undefined) return describeLargeValue(info, maxValueBytes, large.bytes.length);
    const early = values.find(({ expiresAt = Infinity }) => expiresAt < earliestDeadlineMs)?.expiresAt;
    if (early !== undefined) {
      const remedy = 'for a duration use --ttl, and for no deadline write 0';
      return `a deadline must be a point in time after March 1973, got ${new Date(early).toISOString()}: ${remedy}`;
    }
    if (values.length <= 1 || conflict === 'siblings') return undefined;
    return `the key has ${values.length} siblings, and keyspace ${name} keeps only one value: import into a keyspace with siblings`;
  }

  /** Without values, it deletes the key. */
  async #write(line: number, key: Uint8Array, values: readonly ImportValue[]): Promise<void> {
    const { keyspace, info, options } = this.#target;
    const { r, w, level, sloppy } = options;
    const { signal } = this.#givenUp;
    // Skip writes after a failed one. Otherwise each repetition of a key would wait for its own timeout.
    if (this.#failure !== undefined && this.#failure.line < line) return;
    let isBegun = false;
    try {
      // Give all values the same context. Each then replaces what the key had before, but no value replaces another.
      const context =
        info.conflict === 'siblings' ? (await keyspace.getSiblings(key, { r, level, signal })).context : undefined;
      if (values.length === 0) await keyspace.delete(key, { w, level, sloppy, context, signal, [oneOfMany]: true });
      for (const { bytes, contentType, expiresAt, ttlMs: own } of values) {
        const ttlMs = expiresAt === undefined ? (own ?? options.ttlMs) : undefined;
        // List the options one by one, because spread syntax would cost a tenth of the write's time.
        await keyspace.set(key, bytes, {
          w,
          level,
          sloppy,
          contentType,
          context,
          expiresAt,
          ttlMs,
          signal,
          [oneOfMany]: true,
        });
        isBegun = true;
      }
      this.written += 1;
    } catch (error) {
      if (isBegun || (error instanceof KvError && error.outcome === 'unknown')) this.#unknown += 1;
      if (this.#failure === undefined || line < this.#failure.line)
        this.#failure = { line, error: signal.aborted ? signal.reason : atLine(line, error) };
      this.#failed.abort();
    }
  }
}

/** A number of days in milliseconds, from 11 days on, reads as a time in seconds. So it proves nothing about its field. */
function hasCredibleDeadline({ expiresAt }: ImportValue): boolean {
  return expiresAt !== undefined && (expiresAt / 1000) % 86_400_000 !== 0;
}

function atLine(line: number, error: unknown): unknown {
  const failure = failureOf(error);
  if (!(failure instanceof CommandError)) return failure;
  const { message, code, exitCode } = failure;
  return new CommandError(`line ${line}: ${message}`, code, { exitCode, details: { line }, cause: failure });
}
