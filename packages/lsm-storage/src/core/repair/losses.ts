/**
 * Finds the keys that damage to a file has made unreadable, and removes them from the store. A replica asks its peers for
 * them.
 */

import { checkArray, checkType } from '../base/check-arguments.ts';
import { readsWithoutDamage, StorageError, unreadable } from '../base/errors.ts';
import { wholeBytes } from '../block-file/block.ts';
import { type CompactionPlan, rewriteOf } from '../compaction/compaction-plan.ts';
import { keyAfter, mergeRanges } from '../entries/key-ranges.ts';
import type { KeyRange, ValuePointer } from '../entries/versioned-entry.ts';
import { runFileName, runNumbers, valueFileNumbers } from '../io/file-names.ts';
import type { Pace } from '../io/pacer.ts';
import type { Compactor } from '../maintenance/compactor.ts';
import { filesOf } from '../manifest/run-outline.ts';
import type { RunLoss } from '../ports/run-damage.ts';
import { SortedRun } from '../sorted-run/sorted-run.ts';
import type { StoreVersion } from '../store/store-version.ts';
import type { Store } from '../store/store.ts';
import { ValueFile } from '../value-file/value-file.ts';
import { readAtPace, type VerifyDependencies, type VerifyOptions } from './verify.ts';

/** The data that damage to one file had made unreadable when `lossOf` ran. It is plain data. */
export interface Loss {
  /** The file that was searched, as `CorruptionError.file` names it. */
  readonly file: string;
  /**
   * The sorted, disjoint key ranges that may have had entries in the unreadable parts. Some of their keys may not
   * exist, and others may have newer, readable versions. If it is empty, no key is lost, but there may still be damage
   * to cut out.
   */
  readonly ranges: readonly KeyRange[];
  /** The damage to cut out of each run. Empty if nothing is damaged. */
  readonly runs: readonly RunLoss[];
}

/** Finds the lost keys by reading the damaged file and, if it is a value file, the runs that point to it. */
export async function lossOf(use: VerifyDependencies, file: string, options: VerifyOptions): Promise<Loss> {
  checkType('the file', file, 'string');
  const runs = await readAtPace(use, options, searchFor(file, use.store));
  return { file, ranges: mergeRanges(runs.map(({ ranges }) => ranges)), runs };
}

/**
 * Rewrites each run of a loss without the lost entries. Range tombstones replace them, so that older versions stay
 * hidden. Fails with `NOT_FOUND` if one of the runs no longer exists.
 */
export async function cutOut(store: Store, compactor: Compactor, loss: Loss): Promise<void> {
  checkArray('the runs of a loss', loss?.runs);
  const { file, runs: losses } = loss;
  for (const cut of losses) checkType('a run of a loss', cut, 'object');
  const planFor = (cut: RunLoss): CompactionPlan => {
    const damaged = store.runs.flatMap(filesOf).find(({ number }) => number === cut.run);
    if (damaged !== undefined) return { ...rewriteOf(store.runs, [damaged], 'damage', cut.valueFiles), cut };
    const what = `run ${cut.run}, from which the corruption of ${file} was to be cut out, was compacted away meanwhile`;
    throw new StorageError('NOT_FOUND', `${what}: call lossOf again`);
  };
  const cuts = new Map(losses.map((cut) => [cut.run, cut]));
  try {
    await compactor.exclusively([...cuts.values()].map((cut) => () => planFor(cut)));
  } finally {
    // Restart compactions: some were stopped for this rewrite, and those that failed on the damage may succeed now.
    compactor.keepUp();
  }
  await store.removals();
}

type Search = (version: StoreVersion, pace: Pace) => Promise<RunLoss[]>;

function searchFor(file: string, { files }: Store): Search {
  const [run] = runNumbers([file]);
  if (run !== undefined) {
    return async (_, pace) => {
      const found = files.get(run);
      const loss = found instanceof SortedRun ? await found.loss(pace) : undefined;
      return loss === undefined ? [] : [loss];
    };
  }
  const [number] = valueFileNumbers([file]);
  if (number !== undefined) {
    return async (version, pace) => {
      const values = files.get(number);
      const isDamaged = values instanceof ValueFile && (await values.isDamaged(pace));
      return isDamaged ? lossOfValues(values, version.runFiles(), pace) : [];
    };
  }
  const what = 'only runs and value files can be cut out of a store; log and manifest need a repair or a restore';
  throw new StorageError('INVALID_ARGUMENT', `${file} is neither a run nor a value file: ${what}`);
}

/**
 * Finds the loss of each run that points to a damaged value file. Includes runs that lost nothing, because the file stays as long as any
 * run points to it.
 */
async function lossOfValues(values: ValueFile, runs: readonly SortedRun[], pace: Pace): Promise<RunLoss[]> {
  const { number } = values.description;
  const losses: RunLoss[] = [];
  for (const run of runs) {
    if (!run.description.references.some(({ file }) => file === number)) continue;
    const ranges = await lostIn(run, values, pace);
    losses.push({ run: run.description.number, ranges, gaps: [], valueFiles: [number] });
  }
  return losses;
}

/** The keys of a run whose values cannot be read. */
async function lostIn(run: SortedRun, values: ValueFile, pace: Pace): Promise<KeyRange[]> {
  const lost: KeyRange[] = [];
  const scanner = run.scanner(pace);
  try {
    for (let scanned = await scanner.nextBlock(); scanned !== undefined; scanned = await scanner.nextBlock()) {
      for (let i = 0; i < scanned.entries.count; i++) {
        const { key, value } = scanned.entries.entryAt(i);
        if (value === undefined || value instanceof Uint8Array || value.file !== values.description.number) continue;
        if (!(await isReadable(values, value, pace))) lost.push({ from: key, to: keyAfter(key) });
      }
    }
  } catch (error) {
    throw unreadable(error, runFileName(run.description.number));
  }
  return mergeRanges([lost]);
}

async function isReadable(values: ValueFile, pointer: ValuePointer, pace: Pace): Promise<boolean> {
  return readsWithoutDamage(async () => {
    await values.readStored(pointer);
    await pace(wholeBytes(pointer));
  });
}
