/**
 * Judges failures of this member's own storage: what they mean for the request, and for the member. A request that needs damaged data is
 * refused, and all others are served: one damaged block must not stop a whole member.
 */
import { CorruptionError, isShortage, type StorageEngine, StorageError } from '@kv/lsm-storage/core';
import type { Counters } from './counters.ts';
import type { Clock, ClusterNodePorts, DiskSpace, Log } from './ports.ts';

/** Without `diskSpace` a full disk is noticed by what it refuses. */
interface FreeSpaceParts {
  readonly clock: Clock;
  readonly counters: Counters;
  readonly diskSpace?: ClusterNodePorts['diskSpace'] | undefined;
  readonly engine: StorageEngine;
  readonly log: Log;
}

interface StorageFailuresParts extends FreeSpaceParts {
  readonly fatal: (error: unknown) => void;
}

/**
 * `BUSY` (the disk had no time to read the present record), `DISK_FULL`, `STORAGE_DAMAGED`: nothing was done. `STORAGE_FAILED`: it may have
 * been done, and this member stops.
 */
export type WriteFailure = 'BUSY' | 'DISK_FULL' | 'STORAGE_DAMAGED' | 'STORAGE_FAILED';

type Failed = (failure: WriteFailure, error: unknown) => void;

/** How many damaged places are remembered, so that each is logged only once. */
const maxLogged = 1000;
/**
 * A full disk has room again when it has refused nothing for so long. A single write does not show that: a small one may succeed where a
 * large one fails.
 */
const quietMs = 10_000;
/** How long the free space of the disk is remembered before it is looked up again. */
const checkEveryMs = 100;
/** Room that the storage engine needs to merge files. Only merging frees the room of deleted values. */
const mergeBytes = 48 * 1024 * 1024;
/** At most this part of the disk is held back. */
const maxReservedShare = 1 / 3;

export class StorageFailures {
  readonly freeSpace: FreeSpace;
  /** Damaged files that the healer has not looked into yet. */
  readonly damagedFiles: Set<string> = new Set();
  readonly #parts: StorageFailuresParts;
  readonly #logged = new Set<string>();

  constructor(parts: StorageFailuresParts) {
    this.#parts = parts;
    this.freeSpace = new FreeSpace(parts);
  }

  /** Calls `done` when the write is durable. If it fails, it calls `failed` as {@link writeFailed} does. */
  trackWrite<Result>(write: Promise<Result>, done?: (result: Result) => void, failed?: Failed): void {
    const written = (result: Result): void => {
      this.freeSpace.checkRecovery();
      done?.(result);
    };
    write.then(written, (error: unknown) => this.writeFailed(error, failed));
  }

  /**
   * A write failed. Calls `failed` with what this means. Then, after `STORAGE_FAILED`, the member stops, because its data may be
   * incomplete.
   */
  writeFailed(error: unknown, failed?: Failed): void {
    const failure = this.#classify(error);
    failed?.(failure, error);
    if (failure === 'STORAGE_FAILED') this.#parts.fatal(error);
  }

  /** A read failed. Each damaged place is logged only once. */
  readFailed(error: unknown): void {
    // The member stopped while the read was under way.
    if (error instanceof StorageError && error.code === 'CLOSED') return;
    const { counters, log } = this.#parts;
    counters.damagedReads += 1;
    if (error instanceof CorruptionError) this.damagedFiles.add(error.file);
    const location = error instanceof CorruptionError ? `${error.file} ${error.offset}` : String(error);
    if (this.#logged.has(location) || this.#logged.size >= maxLogged) return;
    this.#logged.add(location);
    log.error('storage-damaged', { error });
  }

  #classify(error: unknown): WriteFailure {
    if (isDroppedRead(error)) return 'BUSY';
    if (this.freeSpace.noteShortage(error)) return 'DISK_FULL';
    // The engine could not read the present record of the key, and so could not decide: nothing was written. If a write fails on its way to
    // the disk, the engine ends, and fails with another code.
    const isDamage = error instanceof StorageError && (error.code === 'CORRUPTION' || error.code === 'IO_ERROR');
    if (!isDamage) return 'STORAGE_FAILED';
    this.readFailed(error);
    return 'STORAGE_DAMAGED';
  }
}

/** True if the storage engine did not make a read, because it could not have ended in time. */
export function isDroppedRead(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'READ_DROPPED';
}

/**
 * Tells whether this member's disk has room for writes. A full disk is not broken: a write that it refused was not made, its data can be
 * read, and it takes writes again when there is room.
 */
export class FreeSpace {
  readonly #parts: FreeSpaceParts;
  /** Of the present shortage: monotonic milliseconds of its first refusal and of its last, and whether the last one lacked space. */
  #shortage: { readonly since: number; readonly last: number; readonly isDiskFull: boolean } | undefined;
  #lastCheck: { readonly at: number; readonly lowSpaceError?: StorageError | undefined } = {
    at: Number.NEGATIVE_INFINITY,
  };

  constructor(parts: FreeSpaceParts) {
    this.#parts = parts;
  }

  /** Milliseconds since the first write was refused; `undefined` while there is room. */
  get fullForMs(): number | undefined {
    return this.#shortage && this.#parts.clock.monotonicMs() - this.#shortage.since;
  }

  /** `undefined`: the disk cannot be asked, or does not answer. */
  get space(): DiskSpace | undefined {
    try {
      return this.#parts.diskSpace?.();
    } catch {
      return undefined;
    }
  }

  /**
   * The reason to refuse a write that takes room for long, although the disk is not full yet. The storage engine needs the rest of the room
   * to write its memtables, and to free the room of deleted values. A disk that is filled to the last byte cannot recover.
   */
  get lowSpaceError(): StorageError | undefined {
    const { diskSpace, clock, engine } = this.#parts;
    if (diskSpace === undefined) return undefined;
    const at = clock.monotonicMs();
    if (at - this.#lastCheck.at >= checkEveryMs) {
      const { free, total } = diskSpace();
      const needed = Math.min(2 * engine.stats().memtableBytes + mergeBytes, total * maxReservedShare);
      const found = `the disk has ${free} bytes left, and ${Math.ceil(needed)} are kept for deletions`;
      this.#lastCheck = { at, lowSpaceError: free >= needed ? undefined : new StorageError('DISK_FULL', found) };
    }
    return this.#lastCheck.lowSpaceError;
  }

  /** True if the disk had no room: then the write was not made, and never will be. After any other error this is unknown. */
  noteShortage(error: unknown): error is StorageError {
    if (!isShortage(error)) return false;
    const { clock, log, counters } = this.#parts;
    const now = clock.monotonicMs();
    const isDiskFull = error.code === 'DISK_FULL';
    counters.diskFullRefusals += 1;
    if (this.#shortage === undefined) log.error(isDiskFull ? 'disk-full' : 'too-many-open-files', { error });
    this.#shortage = { since: this.#shortage?.since ?? now, last: now, isDiskFull };
    return true;
  }

  /** Notices free space even if nobody writes. Whether files can be opened again is known only when a write succeeds. */
  tick(): void {
    if (this.#parts.diskSpace !== undefined && this.#shortage?.isDiskFull === true) this.checkRecovery();
  }

  /** A write is durable. */
  checkRecovery(): void {
    if (this.#shortage === undefined) return;
    const { clock, engine, log } = this.#parts;
    const now = clock.monotonicMs();
    if (now - this.#shortage.last < quietMs) return;
    // Writes that make room, such as deletions, succeed on a full disk too.
    if (this.lowSpaceError !== undefined || engine.stats().diskFull) return;
    log.info('disk-has-room', { afterMs: Math.round(now - this.#shortage.since) });
    this.#shortage = undefined;
  }
}
