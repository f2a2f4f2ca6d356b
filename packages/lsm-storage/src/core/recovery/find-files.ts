/**
 * Finds the files of a store in its directory. Names are not enough: an application may keep its own log there, named
 * by a timestamp. So a file that the manifest does not list is left alone, unless it begins like a file of the engine.
 */

import type { BlockFileName } from '../block-file/block-file.ts';
import { originOf } from '../commit-log/segment-file.ts';
import { beginsAs, FILE_HEADER_BYTES, type FileKind, isWhole, numberIn } from '../io/file-header.ts';
import {
  DROPPED_FILE,
  fileNumberOf,
  obsoleteMarkerName,
  obsoleteRunNumbers,
  runFileName,
  runNumbers,
  segmentFileName,
  segmentNumbers,
  valueFileName,
  valueFileNumbers,
} from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import { identityOf } from '../manifest/openings.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { ManifestState } from '../ports/manifest.ts';

export interface FoundFiles {
  /** The numbers of the segments, ascending. */
  readonly segments: readonly number[];
  /** The members of `segments` that have the number of a needed segment but no segment header. Replay treats them as damage. */
  readonly strange: readonly number[];
  /** The first segment whose identity differs from the manifest's record, if any. An opening that the manifest does not know wrote it. */
  readonly foreign: number | undefined;
  /** The runs and value files that the manifest does not name. */
  readonly orphans: readonly string[];
  /** The names of the empty marker files that flag run files as obsolete. */
  readonly markers: readonly string[];
  /** No new file may have a number below this one. */
  readonly nextFileNumber: number;
  /** True if the marker {@link DROPPED_FILE} exists, which means that range deletions left much garbage in the value files. */
  readonly hasDroppedValues: boolean;
}

/** A number in a file name that is at least this large is probably an application's Unix time. No store creates this many files. */
const FIRST_TIME = 1_000_000_000;

export async function findFiles(fileSystem: FileSystem, state: ManifestState): Promise<FoundFiles> {
  const names = await fileSystem.list('');
  const unnamed = unnamedAmong(names, state);
  const orphans: string[] = [];
  let { nextFileNumber } = state;
  for (const [name, kind] of unnamed) {
    const number = fileNumberOf(name);
    if (mayBeOwn(kind, number, await readHeader(fileSystem, name))) orphans.push(name);
    else nextFileNumber = Math.max(nextFileNumber, number + 1);
  }
  return {
    ...(await findSegments(fileSystem, state, segmentNumbers(names))),
    orphans,
    markers: obsoleteRunNumbers(names).map(obsoleteMarkerName),
    nextFileNumber,
    hasDroppedValues: names.includes(DROPPED_FILE),
  };
}

/** True if a damaged run or value file belongs to the store: its header still has the right kind or number. */
export async function isOwn(
  fileSystem: FileSystem,
  { path, kind, number }: Pick<BlockFileName, 'path' | 'kind' | 'number'>,
): Promise<boolean> {
  const header = await readHeader(fileSystem, path);
  return mayBeOwn(kind, number, header) || numberIn(header) === number;
}

/** True if a run or value file may belong to the store. An empty file may too, because a crash can leave one. */
function mayBeOwn(kind: FileKind, number: number, header: Uint8Array): boolean {
  return beginsAs(kind, header) && (number < FIRST_TIME || !isEmpty(header));
}

/** A header of zeros counts as empty too: after a crash, a file can have its length but not its bytes. */
function isEmpty(header: Uint8Array): boolean {
  return header.every((byte) => byte === 0);
}

async function findSegments(
  fileSystem: FileSystem,
  { oldestSegment, openings }: ManifestState,
  numbers: readonly number[],
): Promise<Pick<FoundFiles, 'segments' | 'strange' | 'foreign'>> {
  const segments: number[] = [];
  const others: number[] = [];
  let foreign: number | undefined;
  for (const number of numbers) {
    const header = await readHeader(fileSystem, segmentFileName(number));
    // An empty file may be a segment that was never written, but only if it has the next number.
    const next = Math.max(oldestSegment, (segments.at(-1) ?? 0) + 1);
    if (!beginsAs('kv-log', header) || (number !== next && isEmpty(header))) {
      others.push(number);
      continue;
    }
    segments.push(number);
    if (foreign !== undefined || openings === undefined || number < oldestSegment) continue;
    if (isWhole(header) && originOf(header).identity !== identityOf(openings, number)) foreign = number;
  }
  // A foreign file with the number of a needed segment, or of the next one, may be a damaged segment. So the replay must report it.
  const strange = others.filter((number) => {
    return number >= oldestSegment && number <= Math.max(oldestSegment - 1, ...segments) + 1;
  });
  return { segments: [...segments, ...strange].sort((left, right) => left - right), strange, foreign };
}

function unnamedAmong(names: readonly string[], state: ManifestState): [string, FileKind][] {
  const named = new Set([
    ...state.runs.map(({ number }) => runFileName(number)),
    ...state.valueFiles.map(({ number }) => valueFileName(number)),
  ]);
  const found: [string, FileKind][] = [
    ...runNumbers(names).map((number): [string, FileKind] => [runFileName(number), 'kv-run']),
    ...valueFileNumbers(names).map((number): [string, FileKind] => [valueFileName(number), 'kv-val']),
  ];
  return found.filter(([name]) => !named.has(name));
}

function readHeader(fileSystem: FileSystem, path: string): Promise<Uint8Array> {
  return withFile(fileSystem, path, 'read', (file) => file.read(0, FILE_HEADER_BYTES));
}
