/** Converts between a run's footer numbers and their named fields. See docs/formats/sorted-run.md. */

import type { BlockFile, BlockFileName } from '../block-file/block-file.ts';
import { runFileName } from '../io/file-names.ts';
import type { RunFooter } from '../ports/run-damage.ts';

/** Returns the path and format parameters of the run file with this number. */
export function runFile(number: number): BlockFileName {
  return { path: runFileName(number), kind: 'kv-run', number, footerNumbers: 6 };
}

export function numbersOfFooter(footer: RunFooter): number[] {
  const { entriesEnd, entries, tombstones, ranges, firstSequence, lastSequence } = footer;
  return [entriesEnd, entries, tombstones, ranges, firstSequence, lastSequence];
}

export function runFooterOf(file: BlockFile): RunFooter {
  const [entriesEnd = 0, entries = 0, tombstones = 0, ranges = 0, firstSequence = 0, lastSequence = 0] = file.footer;
  return { entriesEnd, entries, tombstones, ranges, firstSequence, lastSequence };
}
