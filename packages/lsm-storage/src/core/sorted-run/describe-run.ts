/**
 * Describes a run by its file alone: what the manifest should say of it. A manifest that was lost is made again from
 * this, and one that is there is compared with it.
 */

import { compareBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import type { AddedRun, RunDescription, RunPage } from '../ports/manifest.ts';
import { RunPagesWriter } from './run-pages.ts';
import type { RunScanner } from './run-scanner.ts';
import { RunSummary } from './run-summary.ts';

/** For a scanner that stands at the beginning; its value files are to be described by themselves. */
export async function describeRun(scanner: RunScanner): Promise<AddedRun> {
  const pages: RunPage[] = [];
  return { run: await examineRun(scanner, (page) => pages.push(page)), pages, valueFile: undefined };
}

/** As {@link describeRun}, page by page. Reads and checks the whole file: damage is a `CorruptionError`. */
export async function examineRun(scanner: RunScanner, emit: (page: RunPage) => void): Promise<RunDescription> {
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
  }
  pages.finish();
  for (const range of scanner.ranges) summary.addRange(range);
  if (summary.size === 0) throw new CorruptionError(file.path, 0, 'there is nothing in the run');
  const found = summary.describe();
  if (found.entries !== footer.entries || found.tombstones !== footer.tombstones) {
    const what = `the footer counts ${footer.entries} entries, ${footer.tombstones} of them tombstones`;
    throw new CorruptionError(file.path, file.end, `${what}, the file has ${found.entries}, ${found.tombstones}`);
  }
  const { firstSequence, lastSequence } = footer;
  const { number, bytes, footerChecksum } = file;
  return { number, bytes, footerChecksum, ...found, firstSequence, lastSequence };
}
