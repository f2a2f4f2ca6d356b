/** Every file name of a store, made and recognised here and nowhere else. All files lie in one directory. */

export const LOCK_FILE = 'LOCK';
export const MANIFEST_FILE = 'manifest.db';
/** A manifest in the making, which takes the place of {@link MANIFEST_FILE} when it is whole. */
export const NEW_MANIFEST_FILE = 'manifest.db.new';
/** Reserves disk space. The engine recognises this file by its name alone. */
export const RESERVE_FILE = '0000000000.reserve';
/** The reserve of earlier versions. A file or a directory of an application may have this name too. */
export const EARLIER_RESERVE_FILE = 'reserve';
export const CHECKPOINTS_DIRECTORY = 'checkpoints';
/** Has a directory for each who asked for the log. */
export const KEPT_DIRECTORY = 'kept';
/** Says that a directory of kept segments is whole; nothing is in it. */
export const KEPT_FILE = 'whole';

const DIGITS = 10;
const SEGMENT_PATTERN = /^(\d{10,})\.log$/;
const RUN_PATTERN = /^(\d{10,})\.run$/;
const VALUE_FILE_PATTERN = /^(\d{10,})\.values$/;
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

/** Where a file goes that is set aside because it is damaged; `copy` tells apart those of one name. */
export function lostFileName(name: string, copy: number): string {
  return `${name}.${copy}.lost`;
}

/** The file that `replaceFile` fills before it takes the place of `path`. */
export function temporaryFileName(path: string): string {
  return path + TEMPORARY_SUFFIX;
}

/** The names of the files that SQLite keeps beside a database: what it has not moved into the database yet is there. */
export function companionsOf(database: string, names: readonly string[]): string[] {
  return names.filter((name) => name.startsWith(`${database}-`));
}

/** The highest number that a run or a value file has, also among those that were set aside; 0 if there is none. */
export function highestFileNumber(names: readonly string[]): number {
  return Math.max(0, ...numbers(names, /^(\d{10,})\.(?:run|values)(?:\.\d+\.lost)?$/));
}

/** Of a file whose name begins with one. */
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

function digitsOf(number: number): string {
  return String(number).padStart(DIGITS, '0');
}

/**
 * Applications name files by numbers too, such as 0 or the time in nanoseconds: only names that the engine would write
 * count.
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
