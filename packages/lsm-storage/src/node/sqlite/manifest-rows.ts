/** Converts between the manifest's types and its table rows, and checks the rows that it reads. */

import { ByteReader } from '../../core/base/byte-reader.ts';
import { ByteWriter } from '../../core/base/byte-writer.ts';
import { equalBytes } from '../../core/base/bytes.ts';
import { crc32 } from '../../core/base/checksum.ts';
import { CorruptionError } from '../../core/base/errors.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import {
  checksumOfPage,
  checksumOfPageKeys,
  checksumOfRun,
  checksumOfValueFile,
} from '../../core/manifest/manifest-checksum.ts';
import type { AddedRun, Opening, RunDescription, RunPage, ValueFileDescription } from '../../core/ports/manifest.ts';
import type { PageRow, ReferenceRow, RunRow, StateRow, ValueFileRow } from './manifest-schema.ts';

const OPENING_BYTES = 12;

export function corrupt(what: string, cause?: unknown): CorruptionError {
  return new CorruptionError(MANIFEST_FILE, 0, what, { cause });
}

export function rowOfRun({ run, pages }: AddedRun): RunRow {
  const pageKeys = checksumOfPageKeys(pages.map((page) => page.firstKey));
  return {
    number: run.number,
    bytes: run.bytes,
    footer_checksum: run.footerChecksum,
    entries: run.entries,
    tombstones: run.tombstones,
    ranges: run.ranges,
    first_sequence: run.firstSequence,
    last_sequence: run.lastSequence,
    smallest_key: run.smallestKey,
    largest_key: run.largestKey ?? null,
    earliest_deadline: run.earliestDeadline,
    pages: pages.length,
    page_keys: pageKeys,
    checksum: checksumOfRun(run, pages.length, pageKeys),
  };
}

/** `references` are the rows of this run, by ascending file number. */
export function runOfRow(row: RunRow, references: readonly ReferenceRow[]): RunDescription {
  const { smallest_key: smallest, largest_key: largest, ...numbers } = row;
  assertNumbers('run', numbers);
  const run: RunDescription = {
    number: row.number,
    bytes: row.bytes,
    footerChecksum: row.footer_checksum,
    entries: row.entries,
    tombstones: row.tombstones,
    ranges: row.ranges,
    firstSequence: row.first_sequence,
    lastSequence: row.last_sequence,
    smallestKey: plain(smallest),
    largestKey: largest === null ? undefined : plain(largest),
    earliestDeadline: row.earliest_deadline,
    references: references.map(({ file, value_count, value_bytes }) => {
      return { file, values: value_count, bytes: value_bytes };
    }),
  };
  if (checksumOfRun(run, row.pages, row.page_keys) === row.checksum) return run;
  throw corrupt(`run ${row.number} does not match its checksum`);
}

export function rowOfValueFile(file: ValueFileDescription): ValueFileRow {
  const { number, bytes, values, footerChecksum } = file;
  return { number, bytes, value_count: values, footer_checksum: footerChecksum, checksum: checksumOfValueFile(file) };
}

export function valueFileOfRow(row: ValueFileRow): ValueFileDescription {
  assertNumbers('value file', row);
  const { number, bytes, value_count: values, footer_checksum: footerChecksum } = row;
  const file = { number, bytes, values, footerChecksum };
  if (checksumOfValueFile(file) === row.checksum) return file;
  throw corrupt(`value file ${number} does not match its checksum`);
}

/** Encodes the first segment and identity of each opening, followed by a checksum. */
export function openingsInRow(openings: readonly Opening[]): Uint8Array {
  if (openings.length === 0) return new Uint8Array(0);
  const writer = new ByteWriter();
  for (const { firstSegment, identity } of openings) {
    writer.u64(firstSegment);
    writer.u32(identity);
  }
  writer.u32(crc32(writer.view()));
  return writer.take();
}

export function openingsOfRow(row: Pick<StateRow, 'openings'>): Opening[] {
  const bytes = plain(row.openings);
  const openings: Opening[] = [];
  const reader = new ByteReader(bytes, { file: MANIFEST_FILE, offset: 0 });
  for (let left = bytes.length; left > OPENING_BYTES; left -= OPENING_BYTES) {
    openings.push({ firstSegment: reader.u64(), identity: reader.u32() });
  }
  if (equalBytes(openingsInRow(openings), bytes)) return openings;
  throw corrupt('the openings do not match their checksum');
}

export function pageOfRow(run: number, page: number, row: PageRow): RunPage {
  const found = { firstKey: plain(row.first_key), index: plain(row.block_index), filter: plain(row.filter) };
  if (checksumOfPage(run, page, found) === row.checksum) return found;
  throw corrupt(`page ${page} of run ${run} does not match its checksum`);
}

export function pageKeysOfRows(run: RunRow, rows: readonly Pick<PageRow, 'first_key'>[]): Uint8Array[] {
  const keys = rows.map((row) => plain(row.first_key));
  if (keys.length !== run.pages) throw corrupt(`run ${run.number} has ${keys.length} of ${run.pages} pages`);
  if (checksumOfPageKeys(keys) === run.page_keys) return keys;
  throw corrupt(`the pages of run ${run.number} do not match their checksum`);
}

/** A damaged schema can give a column another name or the wrong type. */
function assertNumbers(what: string, row: object): void {
  for (const [column, value] of Object.entries(row)) {
    if (typeof value !== 'number') throw corrupt(`column ${column} of a ${what} holds no number`);
  }
}

/** Converts a `Buffer` from SQLite to a plain `Uint8Array` without copying, so that V8 sees only one array type in the readers. */
function plain(bytes: Uint8Array): Uint8Array {
  if (!(bytes instanceof Uint8Array)) throw corrupt('a column of a row does not hold the expected bytes');
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
