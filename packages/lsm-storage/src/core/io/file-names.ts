/** Builds and parses all file names of a store. No other module does. */

export const LOCK_FILE = 'LOCK';
export const MANIFEST_FILE = 'manifest.db';
/** A manifest under construction. It replaces {@link MANIFEST_FILE} once it is complete. */
export const NEW_MANIFEST_FILE = 'manifest.db.new';
/** Reserves disk space. The engine recognises this file by its name alone. */
export const RESERVE_FILE = '0000000000.reserve';
/**
 * The name that earlier versions gave the reserve file. An application may use this name too, so the name alone does
 * not identify the reserve.
 */
export const EARLIER_RESERVE_FILE = 'reserve';
/** An empty marker file that says that the value files hold much garbage of range deletions. */
export const DROPPED_FILE = '0000000000.dropped';
export const CHECKPOINTS_DIRECTORY = 'checkpoints';
/** Holds one subdirectory for each consumer of the kept log. */
export const KEPT_DIRECTORY = 'kept';
/** An empty marker file that says that a directory of kept segments is complete. */
export const KEPT_FILE = 'whole';

const DIGITS = 10;
const SEGMENT_PATTERN = /^(\d{10,})\.log$/;
const RUN_PATTERN = /^(\d{10,})\.run$/;
const VALUE_FILE_PATTERN = /^(\d{10,})\.values$/;
const OBSOLETE_MARKER_PATTERN = /^(\d{10,})\.obsolete$/;
const TEMPORARY_SUFFIX = '.tmp';

export function segmentFileName(segment: number): string {
  return `${digitsOf(segment)}.log`;
}

export function runFileName(run: number): string {
  return `${digitsOf(run)}.run`;
}

export function valueFileName(valueFile: number): string {
  return `${digitsOf(valueFile)}.values`;
}

/** An empty marker file that says that the run file of this number is no longer part of the store. */
export function obsoleteMarkerName(run: number): string {
  return `${digitsOf(run)}.obsolete`;
}

/** The name under which a damaged file is set aside. `copy` distinguishes files of the same name. */
export function lostFileName(name: string, copy: number): string {
  return `${name}.${copy}.lost`;
}

/** The file that `replaceFile` writes before renaming it to `path`. */
export function temporaryFileName(path: string): string {
  return path + TEMPORARY_SUFFIX;
}

/** Selects SQLite's companion files, such as its WAL, which hold changes that are not yet in the database. */
export function companionsOf(database: string, names: readonly string[]): string[] {
  return names.filter((name) => name.startsWith(`${database}-`));
}

/** The highest number of any run or value file, including those set aside or marked; 0 if there is none. */
export function highestFileNumber(names: readonly string[]): number {
  return numbers(names, /^(\d{10,})\.(?:run|values|obsolete)(?:\.\d+\.lost)?$/).at(-1) ?? 0;
}

/** True for the files and directories of a store. An application may keep its own files beside them. */
export function isStoreFile(name: string): boolean {
  const isNumbered = /^\d{10,}\.(?:log|run|values|obsolete|reserve|dropped)(?:\.|$)/.test(name);
  return (
    isNumbered || name.startsWith(MANIFEST_FILE) || [LOCK_FILE, CHECKPOINTS_DIRECTORY, KEPT_DIRECTORY].includes(name)
  );
}

/** True for the files that a recovery or a repair has left to the operator. */
export function isSetAside(name: string): boolean {
  return isStoreFile(name) && (/\.lost(?:\.tmp)?$/.test(name) || name.startsWith(NEW_MANIFEST_FILE));
}

/** Parses the number at the start of a file name. */
export function fileNumberOf(name: string): number {
  return Number.parseInt(name, 10);
}

/** The numbers of the segments among file names, ascending. */
export function segmentNumbers(names: readonly string[]): number[] {
  return numbers(names, SEGMENT_PATTERN);
}

/** The numbers of the runs among file names, ascending. */
export function runNumbers(names: readonly string[]): number[] {
  return numbers(names, RUN_PATTERN);
}

/** The numbers of the value files among file names, ascending. */
export function valueFileNumbers(names: readonly string[]): number[] {
  return numbers(names, VALUE_FILE_PATTERN);
}

/** The numbers of the runs that have an {@link obsoleteMarkerName} among file names, ascending. */
export function obsoleteRunNumbers(names: readonly string[]): number[] {
  return numbers(names, OBSOLETE_MARKER_PATTERN);
}

function digitsOf(number: number): string {
  return String(number).padStart(DIGITS, '0');
}

/**
 * Accepts only names that the engine would write. Applications also use numbers as names, such as 0 or a time in
 * nanoseconds.
 */
function numbers(names: readonly string[], pattern: RegExp): number[] {
  const found: number[] = [];
  for (const name of names) {
    const digits = pattern.exec(name)?.[1];
    const number = Number(digits);
    if (number > 0 && Number.isSafeInteger(number) && digitsOf(number) === digits) found.push(number);
  }
  return found.sort((left, right) => left - right);
}
