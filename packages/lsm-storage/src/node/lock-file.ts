/**
 * The lock file of an open store. The operating system holds the lock, and releases it however its holder ends. The
 * text in the file only names the holder for people.
 */

import { ftruncateSync, readFileSync, writeSync } from 'node:fs';
import { constants, type FileHandle, open, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { StorageError } from '../core/base/errors.ts';
import type { FileLock } from '../core/index.ts';
import { MANIFEST_FILE } from '../core/io/file-names.ts';
import { systemLock, type SystemLock } from './system-lock.ts';
import { errnoOf, fileError } from './system/file-errors.ts';
import { modesIn } from './system/private-files.ts';

/** Keeps the handles of held locks referenced, because Node closes a handle that is garbage-collected, which would release its lock. */
const held: Set<FileHandle> = new Set();

/**
 * A lock text without this field comes from an earlier release. Such a release relies on the text and locks only the manifest, so we
 * can get this lock while it runs. The open then fails on the manifest's lock, and `release` must restore the earlier text.
 */
const HOST = '"host"';

/** The error codes of Linux, Windows and SMB mounts for a lock that another descriptor holds. */
const HELD: ReadonlySet<string> = new Set(['EAGAIN', 'EBUSY', 'EACCES']);

export interface HeldLock extends FileLock {
  /** True if the directory still holds the store that was locked. Always true once the lock is released. */
  isInPlace(): Promise<boolean>;
}

/**
 * Takes the lock, or fails with a `LOCKED` error that names the holder and changes nothing. Releasing the lock does not remove the
 * file.
 */
export async function acquireLockFile(path: string, system: SystemLock = systemLock): Promise<HeldLock> {
  const file = await openFile(path);
  try {
    tryLock(system, file, path);
  } catch (error) {
    await file.close();
    throw error;
  }
  held.add(file);
  const before = readText(path);
  writeText(file, `${JSON.stringify({ pid: process.pid, host: hostname() })}\n`);
  /** The manifest's inode number at the last check that found our lock file still at `path`. */
  let manifest: number | undefined;
  return {
    isInPlace: async () => {
      const found = await inodeOf(stat(join(dirname(path), MANIFEST_FILE)));
      const [locked, present] = await Promise.all([inodeOf(file.stat()), inodeOf(stat(path))]);
      // Release 0.1.0 removes the lock file if it cannot see the holder's process, as from another container. Then the
      // manifest's inode shows whether the store is the same.
      if (locked === present || !held.has(file)) manifest = found;
      return found === manifest;
    },
    release: async () => {
      if (!held.delete(file)) return;
      writeText(file, before.includes(HOST) ? '' : before);
      try {
        system.unlock(file.fd);
        await file.close();
      } catch (cause) {
        throw fileError(cause, `unlocking ${path}`);
      }
    },
  };
}

async function openFile(path: string): Promise<FileHandle> {
  try {
    return await open(path, constants.O_RDWR | constants.O_CREAT, modesIn(dirname(path)).file);
  } catch (cause) {
    throw fileError(cause, `locking ${path}`);
  }
}

/** Returns `undefined` if `stat` fails. */
function inodeOf(stats: Promise<{ readonly ino: number }>): Promise<number | undefined> {
  return stats.then(
    ({ ino }) => ino,
    () => undefined,
  );
}

function tryLock(system: SystemLock, file: FileHandle, path: string): void {
  try {
    system.tryLock(file.fd);
  } catch (cause) {
    if (HELD.has(errnoOf(cause))) throw locked(path);
    if (cause instanceof StorageError) throw cause;
    const needed = 'a store must be on a file system with locks';
    throw new StorageError('IO_ERROR', `${path} cannot be locked (${errnoOf(cause)}): ${needed}`, { cause });
  }
}

function locked(path: string): StorageError {
  return new StorageError('LOCKED', `${path} is held by ${holderIn(readText(path))}`);
}

function holderIn(text: string): string {
  const [, pid] = /"pid":(\d+)/.exec(text) ?? [];
  const [, host = hostname()] = /"host":"([^"]*)"/.exec(text) ?? [];
  if (pid === undefined) return 'another process or thread';
  if (host !== hostname()) return `process ${pid} on ${host}`;
  return Number(pid) === process.pid ? `this process (${pid}) already` : `process ${pid}`;
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** Ignores failures such as a full disk, because the lock does not depend on the text. */
function writeText(file: FileHandle, text: string): void {
  try {
    ftruncateSync(file.fd);
    writeSync(file.fd, text, 0);
  } catch {
    // If the write fails, the lock file names no holder, but the lock still works.
  }
}
