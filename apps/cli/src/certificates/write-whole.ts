/**
 * Writes the files that users keep: keys, certificates, invitations, tokens and configuration. A file replaces only an empty file or
 * one of its own kind, because a lost key cannot be made again.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { syncFolderNow } from '@kv/member-host/internal';
import { decodeSavedAscii } from '@kv/node/system';
import { CommandError } from '../terminal/command-error.ts';
import { warn } from '../terminal/say.ts';
import { keepReaders } from './keep-readers.ts';

export interface FileKind {
  /** Ends the sentence "the file is not …". */
  readonly name: string;
  /** Only its owner may read a new file of this kind. */
  readonly isSecret?: boolean;
  /** True if a file with this text may be replaced. A test that throws counts as false. */
  readonly matches: (text: string) => boolean;
}

export interface FileOfKind {
  readonly path: string;
  readonly kind: FileKind;
}

export interface WholeFile extends FileOfKind {
  readonly text: string;
}

/** The end and the code of the error for a file of another kind. */
export interface Refusal {
  readonly remedy: string;
  readonly code: string;
}

const moveAway: Refusal = { remedy: 'move it away, or choose another name', code: 'FILE_IN_USE' };
/** No file of ours is larger, so a larger one is not read. */
const maxBytes = 16 * 1024 * 1024;

/**
 * Checks all files, and then writes them in order. If the disk is full or the power fails, each has its old text or its new one. A file
 * that has its text already is not written, so that a service can join again on a full disk.
 * @throws CommandError
 */
export function writeWhole(files: readonly WholeFile[], refusal: Refusal = moveAway): void {
  checkKinds(files, refusal);
  for (const file of files) if (textOf(file.path) !== file.text) replace(file);
}

/** @throws CommandError if one of these files exists, is not empty, and is of another kind or cannot be read */
export function checkKinds(files: readonly FileOfKind[], { remedy, code }: Refusal = moveAway): void {
  for (const { path, kind } of files) {
    const text = textOf(path);
    if (text !== undefined && (text.trim() === '' || matches(kind, text))) continue;
    throw new CommandError(`${path} is not ${kind.name}, so it is not replaced: ${remedy}`, code);
  }
}

/** For a text that the cluster gives only once: finds out beforehand whether it can be saved. @throws CommandError */
export function checkWritable(file: FileOfKind): void {
  checkKinds([file]);
  // An empty file would also fit on a full disk.
  withTemporary({ ...file, text: '\n' }, () => undefined);
}

/** True if the file exists, and is of this kind. @throws CommandError if it cannot be read */
export function isOfKind({ path, kind }: FileOfKind): boolean {
  const text = textOf(path);
  return text !== undefined && matches(kind, text);
}

function matches(kind: FileKind, text: string): boolean {
  try {
    return kind.matches(text);
  } catch {
    return false;
  }
}

/** Returns '' if there is no such file, and undefined for a directory, a device or a very large file. */
function textOf(path: string): string | undefined {
  try {
    const found = statSync(path);
    if (!found.isFile() || found.size > maxBytes) return undefined;
    return found.size === 0 ? '' : decodeSavedAscii(readFileSync(path));
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return '';
    throw new CommandError(`${path} cannot be read (${code}), so it is not replaced`, code, { cause });
  }
}

function replace(file: WholeFile): void {
  withTemporary(file, (temporary) => {
    const loss = keepReaders(file.path, temporary, file.kind.isSecret === true);
    renameSync(temporary, file.path);
    syncFolderNow(dirname(file.path));
    if (loss !== undefined)
      warn(`${file.path} ${loss}: if a service needs it, give it to that service's user or group`);
  });
}

function withTemporary({ path, text, kind }: WholeFile, use: (temporary: string) => void): void {
  const temporary = join(dirname(path), `.kv-${randomUUID()}.tmp`);
  try {
    writeFileSync(temporary, text, { flag: 'wx', mode: kind.isSecret ? 0o600 : 0o666, flush: true });
    use(temporary);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    throw new CommandError(`cannot write ${path}: ${message.split(',')[0]}`, code, { cause });
  } finally {
    if (existsSync(temporary)) rmSync(temporary);
  }
}
