/** Rewrites a run file, or a part of it, without the entries whose values are lost. */

import { ALL_KEYS, clipRanges, coversKey } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { RunPlan } from '../ports/job.ts';
import type { AddedRun, RunDescription } from '../ports/manifest.ts';
import type { FilePorts } from '../ports/storage-ports.ts';
import { RunScanner } from '../sorted-run/run-scanner.ts';
import { type RunWriter, writeRun } from '../sorted-run/run-writer.ts';

const BLOCK_BYTES = 8 * 1024;

export interface RewrittenRun {
  /** The rewritten run, or `undefined` if no entry was left. */
  readonly added: AddedRun | undefined;
  readonly entriesDropped: number;
}

/**
 * The new file gets `number` and covers the same sequences. `hasValues` says if a value file exists. With `part`, the
 * new file is a fragment with this window.
 */
export async function rewriteRun(
  ports: FilePorts,
  run: RunDescription,
  number: number,
  hasValues: (valueFile: number) => boolean,
  part?: KeyRange,
): Promise<RewrittenRun> {
  const scanner = await RunScanner.open(ports, run.number, run);
  const plan = { ...planFor(run, number), window: part };
  const keys = part ?? ALL_KEYS;
  let entriesDropped = 0;
  try {
    const added = await writeRun(ports, plan, async (writer) => {
      entriesDropped = await copyEntries(scanner, writer, keys, hasValues);
      for (const range of clipRanges(scanner.ranges, keys)) writer.addRange(range);
    });
    return { added, entriesDropped };
  } finally {
    await scanner.close();
  }
}

/** Copies the entries within `keys`, and returns how many of them it dropped because their value file is lost. */
async function copyEntries(
  scanner: RunScanner,
  writer: RunWriter,
  keys: KeyRange,
  hasValues: (valueFile: number) => boolean,
): Promise<number> {
  let dropped = 0;
  for (let scanned = await scanner.nextBlock(); scanned !== undefined; scanned = await scanner.nextBlock()) {
    for (let i = 0; i < scanned.entries.count; i++) {
      const entry = scanned.entries.entryAt(i);
      if (!coversKey([keys], entry.key)) continue;
      const { value } = entry;
      const lost = value !== undefined && !(value instanceof Uint8Array) && !hasValues(value.file);
      if (lost) dropped++;
      else writer.add(entry);
    }
    await writer.drain();
  }
  return dropped;
}

/** Plans a rewrite that moves no value: inline values are small, and the other values are already in value files. */
function planFor({ firstSequence, lastSequence }: RunDescription, run: number): RunPlan {
  const separateBytes = Number.POSITIVE_INFINITY;
  return { run, valueFile: run, blockBytes: BLOCK_BYTES, separateBytes, firstSequence, lastSequence };
}
