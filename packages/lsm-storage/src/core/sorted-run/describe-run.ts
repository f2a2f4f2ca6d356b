/**
 * Derives the manifest's description of a run from the run's file alone. Repair rebuilds a manifest from it, and
 * verification compares the manifest with it.
 */

import { compareBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import type { Pace } from '../io/pacer.ts';
import type { AddedRun, RunDescription, RunPage } from '../ports/manifest.ts';
import { RunPagesWriter } from './run-pages.ts';
import type { RunScanner } from './run-scanner.ts';
import { RunSummary } from './run-summary.ts';

/** Returns the description and index pages of a run, but not of its value files. The scanner must not have read any block yet. */
export async function describeRun(scanner: RunScanner): Promise<AddedRun> {
  const pages: RunPage[] = [];
  return { run: await examineRun(scanner, (page) => pages.push(page)), pages, valueFile: undefined };
}

/**
 * Like {@link describeRun}, but emits the pages one by one. Checks the whole file, and throws a `CorruptionError` on
 * damage.
 */
export async function examineRun(
  scanner: RunScanner,
  emit: (page: RunPage) => void,
  pace?: Pace,
): Promise<RunDescription> {
  const { footer, file } = scanner;
  const pages = new RunPagesWriter(emit);
  const summary = new RunSummary();
  let lastKey: Uint8Array | undefined;
  for (let scanned = await scanner.nextBlock(); scanned !== undefined; scanned = await scanner.nextBlock()) {
    const { pointer, entries } = scanned;
    const previousKey = lastKey;
    for (let i = 0; i < entries.count; i++) {
      const entry = entries.entryAt(i);
      if (lastKey !== undefined && compareBytes(lastKey, entry.key) >= 0) {
        throw new CorruptionError(file.path, pointer.position, 'keys do not ascend');
      }
      lastKey = entry.key;
      summary.add(entry);
      pages.addKey(entry.key);
    }
    pages.addBlock(previousKey, entries.keyAt(0), pointer);
    // Call `pace` here too, because one read holds thousands of entries, which are too many to check without yielding.
    await pace?.(0);
  }
  pages.finish();
  for (const range of scanner.ranges) summary.addRange(range);
  if (summary.size === 0) throw new CorruptionError(file.path, 0, 'the run is empty');
  const found = summary.describe();
  if (found.entries !== footer.entries || found.tombstones !== footer.tombstones) {
    const what = `the footer counts ${footer.entries} entries, ${footer.tombstones} of them tombstones`;
    throw new CorruptionError(file.path, file.end, `${what}, the file has ${found.entries}, ${found.tombstones}`);
  }
  const { firstSequence, lastSequence } = footer;
  const { number, bytes, footerChecksum } = file;
  return { number, bytes, footerChecksum, ...found, firstSequence, lastSequence };
}
