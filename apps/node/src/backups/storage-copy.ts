/**
 * The checkpoint of this node's storage from which a backup is made. There is one at a time, because it shares its
 * files with the storage and so keeps their space in use. It is removed when the node starts, and after three minutes
 * without a request.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { readdir, rm, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { BackupBarrier, CopyUnderWay } from '@kv/cluster-node/internal';
import { inBatches } from '@kv/lsm-storage/internal';
import { Problem } from '../base/problem-details.ts';

/** A file to be sent. */
export interface FileRead {
  readonly bytes: number;
  readonly pieces: AsyncIterable<Uint8Array>;
}

export interface CopiedFile {
  readonly name: string;
  readonly bytes: number;
  /** Milliseconds since 1970. A file that has the same name and time in another copy is the same file. */
  readonly modifiedMs: number;
}

export interface CopiedStorage {
  /** Sequence number of the last write in the copy. */
  readonly sequence: number;
  readonly files: readonly CopiedFile[];
}

interface Copy {
  readonly id: string;
  readonly expiry: NodeJS.Timeout;
  /** True once writes were paused for this copy. A second pause is refused, because it would hide that the first pause had expired. */
  wasHeld: boolean;
  made: CopyUnderWay | undefined;
  /** The files by name. Undefined until the copy is complete. */
  files: ReadonlyMap<string, CopiedFile> | undefined;
  verified?: Promise<string[]>;
  /** Aborts when the copy is removed. */
  readonly removed: AbortController;
}

/** Writes wait at most this long. If copying all members takes longer, the backup begins again. */
const heldForMs = 2000;
/** A copy expires after this long without a request. `kv backup` sends one every few seconds, but making the copy may take two minutes. */
const keptForMs = 180_000;
/** A verification can take hours, so a request waits only this long for it. */
const answerWithinMs = 5000;
/** The prefix of the copy's folder. Folders without it are checkpoints that others made. */
const prefix = 'kv-backup-';

export class StorageCopy {
  readonly #folder: string;
  readonly #copies: () => BackupBarrier;
  #current: Copy | undefined;
  /** The folders that the storage still writes to, each with a promise that resolves when the writing ends. */
  readonly #unfinished = new Map<string, Promise<void>>();

  /** @param data folder of the storage @param copies throws a RequestError while there is no member */
  constructor(data: string, copies: () => BackupBarrier) {
    this.#folder = join(data, 'checkpoints');
    this.#copies = copies;
  }

  /**
   * Reserves this node for a backup, and waits for unfinished checkpoints, so that `make` can start at once.
   * @throws Problem BACKUP_UNDER_WAY
   */
  async prepare(id: string): Promise<void> {
    // Throws if the member is not open, before the node is reserved.
    this.#copies();
    if (this.#current !== undefined) {
      throw new Problem(
        'BACKUP_UNDER_WAY',
        'another backup is being made. If it was interrupted, this node forgets it within three minutes',
      );
    }
    // If this fails, the next copy or the next start of the node removes the files.
    const expiry = setTimeout(() => void this.remove().catch(() => undefined), keptForMs).unref();
    this.#current = { id, expiry, wasHeld: false, made: undefined, files: undefined, removed: new AbortController() };
    // The storage makes one checkpoint at a time, and the checkpoint of a failed attempt may be unfinished.
    await Promise.all(this.#unfinished.values());
  }

  /**
   * Delays the writes of clients until `release`, so that all members can be copied at the same moment. It prepares the
   * backup first, unless that is done.
   * @throws Problem BACKUP_UNDER_WAY, UNKNOWN_BACKUP
   */
  async hold(id: string): Promise<void> {
    if (this.#current?.id !== id || this.#current.wasHeld) await this.prepare(id);
    this.#copyOf(id).wasHeld = true;
    await this.#copies().hold(heldForMs);
  }

  /**
   * Begins the copy. Writes that come after this resolves are not in it. A repeated call returns the same copy.
   * @returns milliseconds since 1970: nothing in the copy is stamped later
   * @throws Problem UNKNOWN_BACKUP
   */
  make(id: string): Promise<number> {
    const copy = this.#copyOf(id);
    copy.made ??= this.#begin(copy);
    return copy.made.decided;
  }

  #begin(copy: Copy): CopyUnderWay {
    const name = prefix + copy.id;
    const made = this.#copies().make(name);
    const ended = (): void => {
      this.#unfinished.delete(name);
      // If this fails, the next removal or the next start of the node deletes the files.
      if (this.#current !== copy) this.#removeFolders().catch(() => undefined);
    };
    this.#unfinished.set(name, made.complete.then(ended, ended));
    return made;
  }

  /** Waits until the copy is complete, and lists its files. @throws Problem UNKNOWN_BACKUP, NOT_FOUND */
  async list(id: string): Promise<CopiedStorage> {
    const copy = this.#copyOf(id);
    if (copy.made === undefined) throw new Problem('NOT_FOUND', `the copy for backup ${id} has not been started yet`);
    const sequence = await copy.made.complete;
    copy.files ??= await this.#filesOf(id);
    return { sequence, files: [...copy.files.values()] };
  }

  /**
   * Starts to verify the files of the copy, unless that is under way.
   * @param skip the names of files that need no check; only the first call counts
   * @param bytesPerSecond lowers the rate; only the first call counts
   * @returns a sentence for each damaged file; undefined if the verification goes on
   * @throws Problem UNKNOWN_BACKUP, NOT_FOUND
   */
  async verify(id: string, skip: readonly string[] = [], bytesPerSecond?: number): Promise<string[] | undefined> {
    await this.list(id);
    const copy = this.#copyOf(id);
    // Abort a throttled verification with its backup. Otherwise it would pin old files and delay the next backup for hours.
    const slow = bytesPerSecond === undefined ? undefined : { bytesPerSecond, ended: copy.removed.signal };
    copy.verified ??= this.#copies().verify(new Set(skip), slow);
    return Promise.race([copy.verified, pause(answerWithinMs, undefined, { ref: false })]);
  }

  /**
   * Resumes writes. Returns true if they were still paused.
   * @throws Problem UNKNOWN_BACKUP
   */
  release(id: string): boolean {
    this.#copyOf(id);
    return this.#copies().release();
  }

  /** @throws Problem UNKNOWN_BACKUP, NOT_FOUND */
  read(id: string, name: string): FileRead {
    const file = this.#copyOf(id).files?.get(name);
    if (file === undefined) throw new Problem('NOT_FOUND', `backup ${id} has no file ${JSON.stringify(name)}`);
    return readWithDigest(join(this.#pathOf(id), file.name), file.bytes, (step) => this.#copies().inBackground(step));
  }

  /** A copy that is still being made is removed as soon as it is complete. */
  remove(): Promise<void> {
    clearTimeout(this.#current?.expiry);
    this.#current?.removed.abort(new Problem('UNKNOWN_BACKUP', 'the copy was removed while it was verified'));
    this.#current = undefined;
    return this.#removeFolders();
  }

  /** Leaves `checkpoints/` itself, even if it is empty: the storage may be about to make a checkpoint in it. */
  async #removeFolders(): Promise<void> {
    const isInUse = (name: string): boolean =>
      [...this.#unfinished.keys()].some((each) => name.startsWith(each)) || name === prefix + this.#current?.id;
    const names = await readdir(this.#folder).catch(() => []);
    for (const name of names) {
      if (name.startsWith(prefix) && !isInUse(name)) await removeFolder(join(this.#folder, name));
    }
  }

  async #filesOf(id: string): Promise<ReadonlyMap<string, CopiedFile>> {
    const files: CopiedFile[] = [];
    await inBatches(await readdir(this.#pathOf(id)), async (name) => {
      const { size, mtimeMs } = await stat(join(this.#pathOf(id), name));
      files.push({ name, bytes: size, modifiedMs: Math.trunc(mtimeMs) });
    });
    return new Map(files.sort((left, right) => (left.name < right.name ? -1 : 1)).map((file) => [file.name, file]));
  }

  #pathOf(id: string): string {
    return join(this.#folder, prefix + id);
  }

  #copyOf(id: string): Copy {
    if (this.#current?.id !== id) {
      throw new Problem(
        'UNKNOWN_BACKUP',
        `this node has no copy for backup ${id}: the node restarted, its disk was full, or nobody asked for the copy for three minutes`,
      );
    }
    this.#current.expiry.refresh();
    return this.#current;
  }
}

/** `rm` alone would queue a call for each file at once, ahead of the reads and syncs of clients. */
async function removeFolder(path: string): Promise<void> {
  // Errors of `unlink` are ignored: `rm` retries the remaining entries, and reports its own error.
  await inBatches(await readdir(path).catch(() => []), (name) => unlink(join(path, name)).catch(() => undefined));
  await rm(path, { recursive: true, force: true });
}

const digestBytes = 32;

type Schedule = (step: () => unknown) => unknown;

/** Streams the file, followed by its SHA-256. @param schedule runs the work for each piece; default: at once */
export function readWithDigest(path: string, bytes: number, schedule: Schedule = (step) => step()): FileRead {
  return { bytes: bytes + digestBytes, pieces: withDigest(path, bytes, schedule) };
}

async function* withDigest(path: string, bytes: number, schedule: Schedule): AsyncGenerator<Uint8Array, undefined> {
  const hash = createHash('sha256');
  // Keep the buffer small for a small file: each read allocates this many bytes, even the read that finds the end of the file.
  const highWaterMark = Math.min(256 * 1024, bytes + 1);
  for await (const piece of createReadStream(path, { highWaterMark }) as AsyncIterable<Buffer>) {
    await schedule(() => hash.update(piece));
    yield piece;
  }
  yield hash.digest();
  return undefined;
}

export function isBackupId(text: string): boolean {
  return /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/.test(text);
}
