/**
 * The checksums of the manifest. Every row has one, and the state row has one over the set of runs and value files.
 * They detect a changed cell, a lost row and a stale row, which the database alone does not guarantee.
 */

import { ByteWriter } from '../base/byte-writer.ts';
import { checksumOfParts, crc32 } from '../base/checksum.ts';
import type { ManifestPosition, RunDescription, RunPage, ValueFileDescription } from '../ports/manifest.ts';
import type { RowChecksums } from './row-checksums.ts';

/** Computes the checksum of a run's whole description, including its references to value files. */
export function checksumOfDescription(run: RunDescription): number {
  const writer = new ByteWriter();
  writer.u64(run.number);
  writer.u64(run.bytes);
  writer.u32(run.footerChecksum);
  writer.u64(run.entries);
  writer.u64(run.tombstones);
  writer.u64(run.ranges);
  writer.u64(run.firstSequence);
  writer.u64(run.lastSequence);
  writer.u64(run.earliestDeadline);
  writeKey(writer, run.smallestKey);
  writer.u8(run.largestKey === undefined ? 0 : 1);
  writeKey(writer, run.largestKey ?? new Uint8Array(0));
  for (const { file, values, bytes } of run.references) {
    writer.u64(file);
    writer.u64(values);
    writer.u64(bytes);
  }
  return crc32(writer.view());
}

/** Computes the checksum of a run's row. `pages` is the number of its index pages, and `pageKeys` is the checksum of their first keys. */
export function checksumOfRun(run: RunDescription, pages: number, pageKeys: number): number {
  const writer = new ByteWriter();
  writer.u32(checksumOfDescription(run));
  writer.u32(pages);
  writer.u32(pageKeys);
  return crc32(writer.view());
}

export function checksumOfValueFile({ number, bytes, values, footerChecksum }: ValueFileDescription): number {
  const writer = new ByteWriter();
  writer.u64(number);
  writer.u64(bytes);
  writer.u64(values);
  writer.u32(footerChecksum);
  return crc32(writer.view());
}

/** Computes the checksum of the state row from the position and the checksums of all live runs and value files. */
export function checksumOfState(position: ManifestPosition, runs: RowChecksums, valueFiles: RowChecksums): number {
  const writer = new ByteWriter();
  writer.u64(position.flushedSequence);
  writer.u64(position.oldestSegment);
  writer.u64(position.nextFileNumber);
  writer.u32(runs.count);
  return crc32(valueFiles.encoded, crc32(runs.encoded, crc32(writer.view())));
}

/** Computes the checksum of an index page. It includes the run and page numbers, so that a misplaced page is detected. */
export function checksumOfPage(run: number, page: number, { firstKey, index, filter }: RunPage): number {
  const lengths = new ByteWriter();
  for (const part of [firstKey, index, filter]) lengths.u32(part.length);
  return checksumOfParts(run, page, [lengths.view(), firstKey, index, filter]);
}

/**
 * Computes one checksum over the first keys of a run's index pages. They need their own checksum, because they are read
 * without the pages.
 */
export function checksumOfPageKeys(firstKeys: readonly Uint8Array[]): number {
  const writer = new ByteWriter();
  for (const key of firstKeys) writeKey(writer, key);
  return crc32(writer.view());
}

function writeKey(writer: ByteWriter, key: Uint8Array): void {
  writer.u32(key.length);
  writer.bytes(key);
}
